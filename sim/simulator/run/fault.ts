/** One injected fault, as plain JSON. */
export interface Fault {
  readonly kind: FaultKind
  readonly atMs: number
  readonly forMs: number
  /** The affected nodes, or one side of a network fault. Empty means all. */
  readonly nodes: readonly number[]
  /** The other side of a network fault. Default: all other nodes. */
  readonly others?: readonly number[]
  /** Magnitude, in a unit that depends on the kind. */
  readonly amount?: number
  /** The message type that `lost-type` drops. */
  readonly messageType?: string
}

export type FaultKind =
  | 'partition'
  | 'one-way'
  | 'clog'
  | 'bad-link'
  | 'lost-type'
  | 'reset'
  | 'crash'
  | 'crash-in-step'
  | 'crash-in-write'
  | 'crash-loop'
  | 'power-cut'
  | 'pause'
  | 'slow'
  | 'slow-disk'
  | 'failed-write'
  | 'full-disk'
  | 'wiped-disk'
  | 'old-disk'
  | 'drift'
  | 'frozen-clock'
  | 'wall-jump'
