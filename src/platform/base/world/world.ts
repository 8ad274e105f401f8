import type { Clock } from './clock.ts'
import type { Files } from './files.ts'
import type { Random } from './random.ts'
import type { Timers } from './timers.ts'

/**
 * The non-deterministic environment of a server: time, randomness and files. `host` implements it on Node, `sim`
 * virtually.
 */
export interface World {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly files: Files
}
