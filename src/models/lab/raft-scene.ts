import type { Plan } from '../../sim/index.ts'
import type { RaftTypes } from '../raft/raft-cluster.ts'
import { raftModel } from '../raft/raft-model.ts'
import type { RaftSettings } from '../raft/raft-settings.ts'
import { type LogView, logView } from './log-view.ts'
import { calmPlan, play, type Scene } from './scene.ts'

const NODES = 3
/** Production defaults, but without snapshots, so that the whole log stays visible. */
const SETTINGS: RaftSettings = { nodes: NODES, founders: NODES, snapshotAfter: 1_000, unrest: 0, options: {} }
/** Number of writes that the scene makes by itself. */
const WRITES = 3
const WRITE_EVERY_MS = 40

/** Three nodes elect a leader, and a client writes to it. */
export const raftScene: Scene<LogView, RaftTypes> = {
  name: 'raft',
  model: raftModel,
  plan: (seed) => {
    const plan = calmPlan(raftScene, seed, NODES, SETTINGS)
    return { ...plan, operations: writesToTheFirstLeader(plan) }
  },
  view: logView,
  asks: leaderOf,
  operation: (number) => ({
    f: 'put',
    key: 'x',
    value: String.fromCharCode(FIRST_VALUE + (number % VALUES)),
  }),
}

/** Values are the letters from a to z. */
const FIRST_VALUE = 97
const VALUES = 26

/** The leader with the highest term; any others are stale. */
function leaderOf(nodes: readonly LogView[]): number | undefined {
  const leaders = nodes.flatMap(({ role, epoch }, node) => (role === 'leader' ? [{ node, epoch }] : []))
  return leaders.sort((a, b) => b.epoch - a.epoch)[0]?.node
}

function writesToTheFirstLeader(plan: Plan): Plan['operations'] {
  const playback = play(raftScene, plan)
  for (let number = 0; ; number++) {
    const frame = playback.frame(number)
    if (frame === undefined) return []
    const node = leaderOf(frame.nodes)
    if (node === undefined) continue
    return Array.from({ length: WRITES }, (_, client) => ({
      atMs: Math.ceil(frame.atMicros / 1000) + (client + 1) * WRITE_EVERY_MS,
      client,
      node,
      operation: raftScene.operation(client),
    }))
  }
}
