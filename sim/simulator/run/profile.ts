import type { FaultKind } from './fault.ts'

/** A set of fault kinds, and the guarantee that a protocol must keep under them. */
export interface Profile {
  readonly about: string
  /** Each seed disables some of these kinds and varies the intensity of the others. */
  readonly faults: readonly FaultKind[]
  /** `progress`: the protocol must be safe and recover after healing. `safety`: it may block. */
  readonly demands: 'progress' | 'safety'
  /** Conditions that are never healed. The protocol must make progress under them. */
  readonly lasting?: LastingConditions
}

/** Slow disks and links, which last for the whole run, and links that fail for good when the other faults are healed. */
export interface LastingConditions {
  /** Duration of a sync. The disk is always busy, so a write waits for the sync in flight and then for its own. */
  readonly syncMs?: number
  /** Added to the latency of every message. */
  readonly delayMs?: number
  /** Cuts random links of as many nodes as the protocol can lose, in one direction or both. */
  readonly partialLinks?: boolean
  /** Time after healing within which a probe must be executed. It replaces the model's `recoveryMs`. */
  readonly progressMs: number
}

/** Faults that a protocol must tolerate if it persists what it acknowledges. */
export const SURVIVABLE: readonly FaultKind[] = [
  'partition',
  'one-way',
  'clog',
  'bad-link',
  'lost-type',
  'reset',
  'crash',
  'crash-in-step',
  'crash-in-write',
  'crash-loop',
  'power-cut',
  'pause',
  'slow',
  'slow-disk',
  'failed-write',
  'full-disk',
  'drift',
  'frozen-clock',
  'wall-jump',
]

export const PROFILES: Readonly<Record<string, Profile>> = {
  swarm: { about: 'every fault that keeps the disks intact', faults: SURVIVABLE, demands: 'progress' },
  calm: { about: 'no faults', faults: [], demands: 'progress' },
  'lost-disks': {
    about: 'swarm, plus wiped disks and disks restored from older copies, which nodes must detect',
    faults: [...SURVIVABLE, 'wiped-disk', 'old-disk'],
    demands: 'safety',
  },
}
