/** Turns the configuration of a cluster into its connections. */
import { PulsarConnection } from '../adapter/cluster/index.js';
import { type ClusterConfig, type Config, readPemFile } from './config/index.js';
import { certificateOf, tokenOf } from './credentials.js';

export class ConfiguredCluster extends PulsarConnection {
  constructor(name: string, config: ClusterConfig, { name: process, stateNamespace, subscriptionPrefix }: Config) {
    const {
      serviceUrls,
      adminUrls,
      listenerName,
      connectionsPerBroker,
      sniProxyUrl,
      caFile,
      certificate: files,
      token,
      layoutToken,
    } = config;
    // Fail early if the CA file is unreadable. Each connection rereads the file, so that it can be rotated at runtime.
    if (caFile !== undefined) readPemFile(caFile);
    super({
      name,
      process,
      stateNamespace: config.stateNamespace ?? stateNamespace,
      subscriptionPrefix,
      serviceUrls,
      adminUrls,
      ...(listenerName === undefined ? {} : { listenerName }),
      ...(connectionsPerBroker === undefined ? {} : { connectionsPerBroker }),
      ...(sniProxyUrl === undefined ? {} : { sniProxyUrl }),
      tls: {
        ...(caFile === undefined ? {} : { ca: () => readPemFile(caFile) }),
        ...(files === undefined ? {} : { certificate: () => certificateOf(files) }),
      },
      ...(token === undefined ? {} : { token: tokenOf(token) }),
      ...(layoutToken === undefined ? {} : { layoutToken: tokenOf(layoutToken) }),
    });
  }
}
