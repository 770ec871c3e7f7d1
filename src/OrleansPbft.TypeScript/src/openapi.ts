// Derives the types of grains from the `paths` that openapi-typescript generates from a silo's OpenAPI document.

/** The types of one method of a grain. */
export interface Method {
  args: unknown;
  result: unknown;
  isReadOnly: boolean;
}

/** The methods of each grain type. As a client's type, it allows any call. */
export type Grains = Record<string, Record<string, Method>>;

/** Converts the generated `paths` to the type argument of `SigningClient`. */
export type GrainsOf<Paths> = {
  [Grain in GrainIn<CallPath<Paths>>]: {
    [Path in CallPath<Paths> as Path extends `/v1/grains/${Grain}/${infer Name}` ? Name : never]: MethodAt<Paths[Path]>;
  };
};

type CallPath<Paths> = { [Path in keyof Paths]: Paths[Path] extends { post: object } ? Path : never }[keyof Paths];

type GrainIn<Path> = Path extends `/v1/grains/${infer Grain}/${string}` ? Exclude<Grain, '{grain}'> : never;

interface Json<Value> {
  content: { 'application/json': Value };
}

interface MethodAt<Item> {
  args: Item extends { post: { requestBody: Json<infer Args> } } ? Input<Args> : Record<string, never>;
  result: Item extends { post: { responses: { 200: Json<{ answer: infer Result }> } } } ? Result : null;
  isReadOnly: 'Idempotency-Key' extends HeaderAt<Item> ? false : true;
}

type HeaderAt<Item> = Item extends { post: { parameters: { header?: infer Headers } } } ? keyof Headers : never;

/** A wide number may also be a bigint. A string may also be bytes, because a `byte[]` is generated as a string. */
type Input<Value> = number | string extends Value
  ? Value | bigint
  : string extends Value
    ? Value | Uint8Array
    : { readonly [Member in keyof Value]: Input<Value[Member]> };
