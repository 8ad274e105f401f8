import { apScene, cpScene } from './cap/cap-scenes.ts'
import {
  blockingScene,
  faultToleranceScene,
  inconsistencyScene,
  lateAbortScene,
  quorumScene,
  singlePointScene,
  splitScene,
  threePhaseScene,
  twoPhaseScene,
} from './commit/commit-scenes.ts'
import { fencedScene, unfencedScene } from './lock/lock-scenes.ts'
import { leaderCrashScenes } from './log/leader-crash-scenes.ts'
import { replicationScene, SCRIPT_MS } from './log/log-scenes.ts'
import { MULTI_PAXOS } from './log/multi-paxos.ts'
import { RAFT } from './log/raft.ts'
import { ZAB } from './log/zab.ts'
import { zabOrderScene, znodeScene } from './log/zab-scenes.ts'
import {
  backoffScene,
  chosenValueFrom,
  laterFirstScene,
  livelockFrom,
  livelockScene,
  paxosScene,
} from './paxos/paxos-scenes.ts'
import {
  electionScene,
  figure8CommittedScene,
  figure8OverwrittenScene,
  minorityScene,
  overwriteScene,
  shortLogScene,
  splitVoteScene,
} from './raft/raft-scenes.ts'
import type { Scenario } from './scenario.ts'
import { clockSnowflakeScene, fenbuSnowflakeScene } from './snowflake/snowflake-scenes.ts'

/** Every page of the lab, in the order of its gallery. Documents link to these names, so they must not change. */
export const SCENARIOS: readonly Scenario[] = [
  { name: 'raft', group: 'protocols', scenes: [replicationScene(RAFT)] },
  { name: 'zab', group: 'protocols', scenes: [replicationScene(ZAB)] },
  { name: 'paxos', group: 'protocols', scenes: [paxosScene] },
  { name: 'multi-paxos', group: 'protocols', scenes: [replicationScene(MULTI_PAXOS)] },
  { name: '2pc', group: 'protocols', scenes: [twoPhaseScene] },
  { name: '3pc', group: 'protocols', scenes: [threePhaseScene] },

  { name: 'raft-election', group: 'raft', scenes: [electionScene], endMs: 450 },
  { name: 'raft-split-vote', group: 'raft', scenes: [splitVoteScene], ...afterElection(700) },
  { name: 'raft-short-log', group: 'raft', scenes: [shortLogScene], ...afterElection(700) },
  { name: 'raft-overwrite', group: 'raft', scenes: [overwriteScene], ...afterElection(400) },
  { name: 'raft-minority', group: 'raft', scenes: [minorityScene], ...afterElection(750) },
  {
    name: 'raft-figure-8',
    group: 'raft',
    scenes: [figure8OverwrittenScene, figure8CommittedScene],
    ...afterElection(1_450),
  },

  { name: 'paxos-livelock', group: 'consensus', scenes: [livelockScene, backoffScene], endMs: 800 },
  { name: 'paxos-order', group: 'consensus', scenes: [laterFirstScene], endMs: 200 },
  {
    name: 'zab-order',
    group: 'consensus',
    scenes: [livelockFrom(SCRIPT_MS), zabOrderScene],
    ...afterElection(400),
  },
  {
    name: 'chosen-value',
    group: 'consensus',
    scenes: [chosenValueFrom(SCRIPT_MS), znodeScene],
    ...afterElection(150),
  },
  {
    name: 'leader-crash',
    group: 'consensus',
    scenes: leaderCrashScenes,
    ...afterElection(800),
  },

  { name: '2pc-blocking', group: 'commit', scenes: [blockingScene], endMs: 300 },
  { name: '2pc-single-point', group: 'commit', scenes: [singlePointScene], endMs: 1_500 },
  { name: '2pc-inconsistency', group: 'commit', scenes: [inconsistencyScene], endMs: 1_000 },
  { name: '2pc-fault-tolerance', group: 'commit', scenes: [faultToleranceScene], endMs: 500 },
  { name: '3pc-split', group: 'commit', scenes: [splitScene, quorumScene], endMs: 2_000 },
  { name: '3pc-late-abort', group: 'commit', scenes: [lateAbortScene], endMs: 1_000 },

  { name: 'cap', group: 'practice', scenes: [cpScene, apScene], ...afterElection(2_000) },
  { name: 'lock-fencing', group: 'practice', scenes: [unfencedScene, fencedScene], endMs: 500 },
  {
    name: 'snowflake-clock',
    group: 'practice',
    scenes: [clockSnowflakeScene, fenbuSnowflakeScene],
    endMs: 500,
  },
]

/** Skips the first election, and plays `lengthMs` of the script. */
function afterElection(lengthMs: number): Pick<Scenario, 'startMs' | 'endMs'> {
  return { startMs: SCRIPT_MS - 20, endMs: SCRIPT_MS + lengthMs }
}
