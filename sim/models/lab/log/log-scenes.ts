import type { Message } from '../../../../src/consensus/index.ts'
import type { LiveNode, Model, Plan } from '../../../simulator/index.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { calmPlan, firstFrame, type Setup, steadyPlan, withFaults, withRequests } from '../plans.ts'
import { type Labels, letterOf, type Scene } from '../scene.ts'
import { client, happens } from '../steps.ts'
import type { LogView } from './log-view.ts'

/** A replicated log in the lab: its model, the settings of three nodes, and the names of its messages. */
export interface LogProtocol<M extends Message = Message> extends Setup {
  readonly model: Model<LogTypes<M>>
  view(node: LiveNode<LogTypes<M>>): LogView
  readonly periodic: readonly string[]
  label(message: M): string | undefined
}

export type LogScene = Scene<LogView, LogTypes<Message>>

/** Number of writes that a scene without a script makes by itself. */
const WRITES = 3
const WRITE_EVERY_MS = 40

/** All three protocols have a leader by then, so that their scenes can share the times of the script. */
export const SCRIPT_MS = 800

/** Three nodes elect a leader, and a client writes to it. */
export function replicationScene(protocol: LogProtocol): LogScene {
  const scene = logScene(protocol, (seed) => {
    const plan = calmPlan(protocol, seed)
    const { atMicros, nodes } = firstFrame(scene, plan, ({ nodes }) => leaderOf(nodes) !== undefined)
    const writes = Array.from({ length: WRITES }, (_, number) => ({
      atMs: Math.ceil(atMicros / 1000) + (number + 1) * WRITE_EVERY_MS,
      node: leaderOf(nodes)!,
      operation: scene.operation(number),
    }))
    return withRequests(plan, ...writes)
  })
  return scene
}

/** The leader commits a write and crashes. Its successor commits another, and the old leader catches up. */
export function leaderCrashScene(protocol: LogProtocol): LogScene {
  const crashMs = SCRIPT_MS + 100
  const scene = logScene(protocol, (seed) => {
    const calm = steadyPlan(protocol, seed)
    const leader = leaderAt(scene, calm, SCRIPT_MS)
    const crashed = withFaults(
      withRequests(calm, { atMs: SCRIPT_MS, node: leader, operation: scene.operation(0) }),
      { kind: 'crash', atMs: crashMs, forMs: 500, nodes: [leader] },
    )
    const { atMicros, nodes } = firstFrame(
      scene,
      crashed,
      (frame) => frame.atMicros > crashMs * 1000 && leaderOf(frame.nodes) !== undefined,
    )
    const atMs = Math.ceil(atMicros / 1000) + WRITE_EVERY_MS
    return withRequests(crashed, { atMs, node: leaderOf(nodes)!, operation: scene.operation(1) })
  })
  return {
    ...scene,
    steps: {
      committed: client('answered', 0),
      crashed: happens('died'),
      elected: ({ nodes }) => leaderOf(nodes) !== undefined,
      continued: client('answered', 1),
      caughtUp: ({ nodes }) => nodes.every((node) => committedValues(node) === 'ab'),
    },
  }
}

export function logScene(protocol: LogProtocol, plan: LogScene['plan']): LogScene {
  const labels: Labels<LogTypes<Message>> = {
    message: (message) => protocol.label('offer' in message ? message.offer : message),
    periodic: protocol.periodic,
    request: (operation) => `put(${'value' in operation ? operation.value : ''})`,
  }
  return {
    kind: protocol.model.name,
    model: protocol.model,
    plan,
    view: protocol.view,
    labels,
    asks: (nodes) => [leaderOf(nodes) ?? []].flat(),
    operation: (number) => ({ f: 'put', key: 'x', value: letterOf(number) }),
  }
}

/** The leader at a time of the plan, or the first one after it. */
export function leaderAt(scene: Pick<LogScene, 'model' | 'view'>, plan: Plan, atMs: number): number {
  const frame = firstFrame(
    scene,
    plan,
    ({ atMicros, nodes }) => atMicros >= atMs * 1000 && leaderOf(nodes) !== undefined,
  )
  return leaderOf(frame.nodes)!
}

/** The clients' values that a node knows to be committed, in order. */
export function committedValues({ entries, commitIndex }: LogView): string {
  return entries.map(({ index, text }) => (index <= commitIndex ? text : '')).join('')
}

/** The leader with the highest term; any others are stale. */
function leaderOf(nodes: readonly LogView[]): number | undefined {
  const leaders = nodes.flatMap(({ role, epoch }, node) => (role === 'leader' ? [{ node, epoch }] : []))
  return leaders.sort((a, b) => b.epoch - a.epoch)[0]?.node
}
