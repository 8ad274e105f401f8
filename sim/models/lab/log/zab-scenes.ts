import type { Message } from '../../../../src/protocols/consensus/index.ts'
import type { Host, LiveNode, Plan } from '../../../simulator/index.ts'
import type { LogDisk } from '../../replicated-log/log-disk.ts'
import type { LogNode } from '../../replicated-log/log-node.ts'
import type { LogTypes } from '../../replicated-log/log-types.ts'
import { ZabCluster, type ZabTypes } from '../../zab/zab-cluster.ts'
import { zabModel } from '../../zab/zab-model.ts'
import { DUEL_MESSAGE_MS, DUEL_OFFSET_MS, SECOND_REQUEST_MS } from '../paxos/paxos-scenes.ts'
import { MESSAGE_MS, steadyPlan, withRequests } from '../plans.ts'
import { client } from '../steps.ts'
import {
  committedValues,
  type LogProtocol,
  type LogScene,
  leaderAt,
  logScene,
  SCRIPT_MS,
} from './log-scenes.ts'
import type { LogView } from './log-view.ts'
import { ZAB, zabView } from './zab.ts'
import { ZnodeMachine, type ZnodeView } from './znode-machine.ts'

/** ZAB with the coordination server's state machine on every node. */
class ZnodeCluster extends ZabCluster {
  override start(host: Host<ZabTypes>, disk: LogDisk): ReturnType<ZabCluster['start']> {
    return super.start(host, disk, new ZnodeMachine())
  }
}

/** The two requests of the Paxos duel, sent to ZAB's leader. */
export const zabOrderScene: LogScene = {
  ...twoWrites(ZAB, DUEL_MESSAGE_MS, DUEL_OFFSET_MS),
  steps: {
    first: client('asked', 0),
    second: client('asked', 1),
    committed: client('answered', 0),
    ordered: ({ nodes }) => nodes.every((node) => committedValues(node) === 'ab'),
  },
}

/** Two writes to one znode. */
export const znodeScene: LogScene = {
  ...twoWrites(
    {
      ...ZAB,
      model: { ...zabModel, begin: (run) => new ZnodeCluster(run) } as typeof zabModel,
      view: znodeView,
    },
    MESSAGE_MS,
    SECOND_REQUEST_MS,
  ),
  steps: {
    created: client('answered', 0),
    second: client('asked', 1),
    changed: ({ nodes }) => nodes.every((node) => committedValues(node) === 'ab'),
  },
}

function twoWrites(protocol: LogProtocol, messageMs: number, offsetMs: number): LogScene {
  const scene = logScene(protocol, (seed): Plan => {
    const plan = steadyPlan(protocol, seed, messageMs)
    const node = leaderAt(scene, plan, SCRIPT_MS)
    return withRequests(
      plan,
      { atMs: SCRIPT_MS, node, operation: scene.operation(0) },
      { atMs: SCRIPT_MS + offsetMs, node, operation: scene.operation(1) },
    )
  })
  return scene
}

function znodeView(node: LiveNode<LogTypes<Message>>): LogView & { readonly znode: ZnodeView | undefined } {
  const machine = (node.core as LogNode<Message> | undefined)?.machine as ZnodeMachine | undefined
  return { ...zabView(node), znode: machine?.znode }
}
