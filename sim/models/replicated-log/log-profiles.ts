import type { LogOptions } from '../../../src/protocols/consensus/index.ts'
import { type Profile, pick, type RandomSource, SURVIVABLE } from '../../simulator/index.ts'

/** The fault profiles of Raft, ZAB and Multi-Paxos. */
export const LOG_PROFILES: Readonly<Record<string, Profile>> = {
  'lost-disks': {
    about: 'swarm, plus wiped disks, after which a node must not take part',
    faults: [...SURVIVABLE, 'wiped-disk'],
    demands: 'safety',
  },
  'slow-disks': swarmWith('every sync takes 300 ms', { syncMs: 300, progressMs: 15_000 }),
  'slowest-disks': swarmWith('every sync takes 1 s', { syncMs: 1_000, progressMs: 30_000 }),
  'slow-links': swarmWith('every message takes 100 ms more', { delayMs: 100, progressMs: 10_000 }),
  'partial-links': swarmWith('a minority loses links for good', { partialLinks: true, progressMs: 20_000 }),
}

/**
 * Small limits, so that runs reach them. Under lasting conditions the defaults apply: with one entry for each sync or
 * round trip, the time to progress would measure the backlog.
 */
export function randomLimits(random: RandomSource, profile: Profile | undefined): LogOptions {
  if (profile?.lasting) return {}
  return {
    maxMessageBytes: pick(random, [1, 300, 100_000]),
    maxInflightMessages: pick(random, [1, 4, 64]),
    maxInflightBytes: pick(random, [500, 100_000]),
    maxUncommittedBytes: pick(random, [1_000, 100_000]),
    maxMemoryBytes: pick(random, [1, 800, 100_000]),
  }
}

function swarmWith(condition: string, lasting: NonNullable<Profile['lasting']>): Profile {
  const about = `swarm, and ${condition}; a commit within ${lasting.progressMs / 1000} s of healing`
  return { about, faults: SURVIVABLE, demands: 'progress', lasting }
}
