import type { Message } from '../../../../src/protocols/consensus/index.ts'
import type { LiveNode, Model, Plan } from '../../../simulator/index.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { calmPlan, firstFrame, type Setup, withRequests } from '../plans.ts'
import { type Condition, type Labels, letterOf, type Scene } from '../scene.ts'
import type { LogView } from './log-view.ts'

/** A replicated log in the lab: its model, the settings of three nodes, and the names of its messages. */
export interface LogProtocol<M extends Message = Message> extends Setup, Pick<LogScene, 'explain'> {
  readonly model: Model<LogTypes<M>>
  view(node: LiveNode<LogTypes<M>>): LogView
  readonly periodic: readonly string[]
  label(message: M, sender: LogView): string | undefined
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

export function logScene(protocol: LogProtocol, plan: LogScene['plan']): LogScene {
  const labels: Labels<LogTypes<Message>, LogView> = {
    message: (message, sender) => protocol.label('offer' in message ? message.offer : message, sender),
    periodic: protocol.periodic,
    request: (operation) => `put(${'value' in operation ? operation.value : ''})`,
  }
  return {
    kind: protocol.model.name,
    model: protocol.model,
    plan,
    view: protocol.view,
    ...(protocol.explain && { explain: protocol.explain }),
    labels,
    // A leader that is cut off soon steps down, and the user must be able to try its side of the partition too.
    asks: (nodes) => nodes.flatMap(({ role }, node) => (role === 'down' ? [] : [node])),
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

export function leads(node: number): Condition<LogView> {
  return ({ nodes }) => nodes[node]!.role === 'leader'
}

/** Each of these nodes has a client's value on disk. */
export function stores(value: string, ...holders: number[]): Condition<LogView> {
  return ({ nodes }) =>
    holders.every((node) => nodes[node]!.entries.some(({ text, isDurable }) => text === value && isDurable))
}

/** Every running node has committed its whole log, which holds these values. */
export function allCommit(values: string): Condition<LogView> {
  return ({ nodes }) =>
    nodes.every(
      (node) =>
        node.role === 'down' ||
        (committedValues(node) === values && node.commitIndex === node.entries.length),
    )
}

/** The leader with the highest term; any others are stale. */
function leaderOf(nodes: readonly LogView[]): number | undefined {
  const leaders = nodes.flatMap(({ role, epoch }, node) => (role === 'leader' ? [{ node, epoch }] : []))
  return leaders.sort((a, b) => b.epoch - a.epoch)[0]?.node
}
