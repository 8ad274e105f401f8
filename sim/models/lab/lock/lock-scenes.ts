import type { LiveNode } from '../../../simulator/index.ts'
import { firstFrame, justAfter, steadyPlan, withFaults, withRequests } from '../plans.ts'
import { type Labels, letterOf, type Scene } from '../scene.ts'
import { client, happens, receives, sends } from '../steps.ts'
import { LockClient } from './lock-client.ts'
import { lockModel } from './lock-model.ts'
import { CLIENT_A, CLIENT_B, type LockTypes, SERVICE, STORAGE, TTL_MS } from './lock-types.ts'

/** The displayed state of the lock service, a client or the storage. Each fills only its own fields. */
export interface LockView {
  readonly isUp: boolean
  /** The service's holder, followed by its waiters. */
  readonly queue: readonly { readonly node: number; readonly token: number }[]
  /** True while a client waits for the lock or uses it. */
  readonly isBusy: boolean
  /** The token of the lock that a client believes it holds. */
  readonly token: number | undefined
  /** The writes that the storage has accepted, oldest first. */
  readonly writes: readonly { readonly value: string; readonly token: number }[]
}

type LockScene = Scene<LockView, LockTypes>

const PAUSE_MS = TTL_MS * 1.5

const LABELS: Labels<LockTypes> = {
  message(message) {
    if (message.type === 'KeepAlive' || message.type === 'Renewed') return undefined
    if (message.type === 'Granted') return `Granted(token ${message.token.value})`
    return message.type === 'Write' ? `Write(${message.value}, token ${message.token.value})` : message.type
  },
  request: ({ value }) => `write(${value})`,
  result: (code) => String(code ?? ''),
}

/** The storage accepts the write of a holder whose lease has expired. */
export const unfencedScene: LockScene = pausedHolder(false, sends('Written', STORAGE))
/** The storage rejects that write by its token. */
export const fencedScene: LockScene = pausedHolder(true, client('answered', 0))

/** Client A pauses between its last check of the lease and its write, for longer than the lease. */
function pausedHolder(checksTokens: boolean, outcome: NonNullable<LockScene['steps']>[string]): LockScene {
  const scene: LockScene = {
    kind: 'lock',
    model: lockModel,
    isLabOnly: true,
    plan(seed) {
      const plan = withRequests(
        steadyPlan({ model: lockModel, nodes: 4, settings: { checksTokens } }, seed),
        { atMs: 10, node: CLIENT_A, operation: scene.operation(0) },
        { atMs: 40, node: CLIENT_B, operation: scene.operation(1) },
      )
      const atMs = justAfter(firstFrame(scene, plan, receives('Granted', CLIENT_A))) + 5
      return withFaults(plan, { kind: 'pause', atMs, forMs: PAUSE_MS, nodes: [CLIENT_A] })
    },
    view: lockView,
    labels: LABELS,
    links: [
      [SERVICE, CLIENT_A],
      [SERVICE, CLIENT_B],
      [CLIENT_A, STORAGE],
      [CLIENT_B, STORAGE],
    ],
    asks: (nodes) => [CLIENT_A, CLIENT_B].filter((node) => nodes[node]!.isUp && !nodes[node]!.isBusy),
    operation: (number) => ({ value: letterOf(number) }),
    steps: {
      granted: receives('Granted', CLIENT_A),
      paused: happens('fault'),
      expired: receives('Granted', CLIENT_B),
      written: client('answered', 1),
      resumed: sends('Write', CLIENT_A),
      outcome,
    },
  }
  return scene
}

function lockView({ core, disk: { record } }: LiveNode<LockTypes>): LockView {
  const own = core instanceof LockClient ? core : undefined
  return {
    isUp: core !== undefined,
    queue: record.queue.map(({ node, token }) => ({ node, token: Number(token.value) })),
    isBusy: own?.isBusy ?? false,
    token: own?.token && Number(own.token.value),
    writes: record.writes.map(({ value, token }) => ({ value, token: Number(token.value) })),
  }
}
