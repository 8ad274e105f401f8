/**
 * A source of randomness. Each component gets its own stream, so that an extra random number in one does not change the
 * others.
 */
export interface Random {
  /** A uniform integer in [0, 2^32). */
  uint32(): number
  /** An independent stream, determined by this stream's seed and the name alone. */
  split(name: string): Random
}
