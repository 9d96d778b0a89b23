/** A decision against a start or a write. The agent reports it with the code REFUSED. */
export class Refusal extends Error {}
