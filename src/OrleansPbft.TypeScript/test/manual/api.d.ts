// The grains of the manual's examples, in the shape that openapi-typescript generates.
// GeneratedClientTests uses types that are generated from a real silo.

type Wide = number | string;

interface Json<Value> {
  content: { 'application/json': Value };
}

interface Read<Result> {
  post: {
    parameters: { query: { key: string }; header?: { 'Pbft-User'?: string } };
    responses: { 200: Json<{ answer: Result }> };
  };
}

interface Write<Args, Result> {
  post: {
    parameters: { query: { key: string }; header?: { 'Idempotency-Key'?: string; 'Pbft-User'?: string } };
    requestBody: Json<Args>;
    responses: { 200: Json<{ answer: Result }> };
  };
}

export interface paths {
  '/v1/grains/Account/Balance': Read<Wide>;
  '/v1/grains/Account/Deposit': Write<{ cents: Wide }, Wide>;
  '/v1/grains/Account/Withdraw': Write<{ cents: Wide }, Wide>;
  '/v1/grains/Tender/Bid': Write<{ bid: string }, null>;
  '/v1/grains/Auction/Offer': Write<{ price: { sealedFor: string[]; envelope: string } }, null>;
  '/v1/grains/Tender/Reveal': Write<{ cents: Wide; salt: string }, null>;
}

export interface components {
  schemas: {
    AccountEvent: { name: 'Paid'; data: { cents: Wide } } | { name: '$erased' };
  };
}
