/** An answer of a target server, or of a proxy in front of it. Header names are in lower case. */
export interface TargetAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

type Headers = TargetAnswer['headers'];

/** An answer with a text of this content type as its body. */
export function textAnswer(status: number, contentType: string, text: string, headers?: Headers): TargetAnswer {
  return { status, headers: { 'content-type': contentType, ...headers }, body: Buffer.from(text) };
}

/** An answer in the target server's format: one JSON value and a line feed. */
export function jsonAnswer(status: number, value: object, headers?: Headers): TargetAnswer {
  return textAnswer(status, 'application/json', `${JSON.stringify(value)}\n`, headers);
}

/** An answer with the JSON body `{ error }`, as a target server gives it. */
export function errorAnswer(status: number, error: string, headers?: Headers): TargetAnswer {
  return jsonAnswer(status, { error }, headers);
}

/** The answer of a target server if a route does not exist, with exactly the type and body of Go's router. */
export function routeMissing(): TargetAnswer {
  return textAnswer(404, 'text/plain; charset=utf-8', '404 page not found\n');
}
