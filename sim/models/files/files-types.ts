import type { ModelTypes } from '../../simulator/index.ts'
import type { FilesDisk, FilesUnit } from './files-disk.ts'

/** The node that acts as the broker. */
export const BROKER = 0

export interface FilesTypes extends ModelTypes {
  message: Envelope
  unit: FilesUnit
  disk: FilesDisk
  operation: SaleBatch
  settings: FilesSettings
}

export interface FilesSettings {
  /** Maximum extra delay of a slow sync, in ms. It makes files reach the disk in any order. */
  readonly slowSyncMs: number
  /** Share of the operations that inject a process fault. */
  readonly troubled: number
}

/** A message between a machine and the broker. `reuse` is a different message with the id of a handled one. */
export interface Envelope {
  readonly type: 'publish' | 'confirm' | 'deliver' | 'acknowledge' | 'reuse'
  readonly id: number
}

/** Sales that start together on one machine. The outcome is `executed` if all commit. */
export interface SaleBatch {
  readonly sales: readonly Sale[]
  readonly trouble?: ProcessFault
}

export interface Sale {
  readonly process: number
  /** The files that it uses, in order. */
  readonly files: readonly number[]
  /** A file that is only read. */
  readonly read?: number
  readonly publishes?: boolean
  /** Its function throws at the end. */
  readonly fails?: boolean
}

/** A fault of one process, while its machine keeps running. */
export interface ProcessFault {
  readonly kind: 'kill' | 'freeze' | 'full disk' | 'failed sync'
  readonly process: number
  /** For `kill`, the number of statements until then; otherwise the duration, in tens of ms. */
  readonly amount: number
}
