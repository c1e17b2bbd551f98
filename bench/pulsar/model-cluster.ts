/**
 * The model of a broker with many empty topics. It runs in a separate process, so that only isthmus is measured, and sends its
 * addresses to the parent process.
 * Arguments: the name of the cluster, the namespace, and the number of topics.
 */
import { serveModel } from '../../test/pulsar/adapter/model-server.js';

const [name = '', namespace = '', count] = process.argv.slice(2);
const { model, serviceUrl, adminUrl } = await serveModel(name);
model.disk.namespaces.set(namespace, {});
for (let i = 0; i < Number(count); i++) model.controller.create(`${namespace}/topic${i}`, 1);
process.send?.({ name, serviceUrl, adminUrl });
process.on('disconnect', () => process.exit());
