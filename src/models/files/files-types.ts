import type { ModelTypes } from '../../sim/index.ts'
import type { FilesDisk, FilesUnit } from './files-disk.ts'

/** Of each machine. The first file has the outbox; each process has one more for its decisions. */
export const FILES = 3
export const PROCESSES = 2
/** The node, where events are published. */
export const BROKER = 0

export interface FilesTypes extends ModelTypes {
  message: Letter
  unit: FilesUnit
  disk: FilesDisk
  operation: Rush
  settings: FilesSettings
}

export interface FilesSettings {
  /** Some syncs take up to so much longer, so that files reach the disk in any order, ms. */
  readonly slowSyncMs: number
  /** Share of the operations that bring trouble for a process. */
  readonly troubled: number
}

/** Between machines and the broker. `reuse` is another message under the id of one that was handled. */
export interface Letter {
  readonly type: 'publish' | 'confirm' | 'deliver' | 'acknowledge' | 'reuse'
  readonly id: number
}

/** Sales that begin at the same moment on one machine; executed if all of them commit. */
export interface Rush {
  readonly sales: readonly Sale[]
  readonly trouble?: Trouble
}

export interface Sale {
  readonly process: number
  /** In the order in which it uses them. */
  readonly files: readonly number[]
  /** This one is only read. */
  readonly read?: number
  readonly publishes?: boolean
  /** Its function throws at the end. */
  readonly fails?: boolean
}

/** What befalls one process while its machine goes on. */
export interface Trouble {
  readonly kind: 'kill' | 'freeze' | 'full disk' | 'failed sync'
  readonly process: number
  /** Statements until it is killed; else how long it lasts, in tens of ms. */
  readonly amount: number
}
