import { Broadcast } from '../../../governance/internal.ts'
import { boundedWait, isFenbuError } from '../../../platform/base/index.ts'
import { rpcError } from '../../core/index.ts'
import type { RpcWorld } from '../../world.ts'
import type { Call } from '../call/call.ts'
import type { Instance } from '../discovery/instance.ts'
import type { ServiceTarget } from '../discovery/service-target.ts'

/** The result of a broadcast call on one instance. */
export type InstanceAnswer = {
  readonly instanceId: string
  /** `host:port`. */
  readonly address: string
} & PromiseSettledResult<unknown>

/** The call to broadcast. `at` sends it to one instance. */
export interface BroadcastCall {
  readonly world: RpcWorld
  readonly target: ServiceTarget
  readonly method: string
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  at(instance: Instance, timeoutMs: number): Call<unknown>
}

/** Calls a method on every instance that is listed at the start. Rejects only if the list is unavailable or empty. */
export async function broadcast(call: BroadcastCall): Promise<readonly InstanceAnswer[]> {
  const { world, target, method, timeoutMs } = call
  const startMs = world.clock.monotonicMs()
  await awaitInstanceList(call)
  const policy = target.policies.of(method)
  const { members } = policy.governance
  const nowMs = world.clock.monotonicMs()
  if (members.length === 0) throw target.noInstance(policy, method, nowMs)
  const leftMs = Math.max(1, Math.ceil(timeoutMs - (nowMs - startMs)))
  const answers = new Broadcast<Instance>(members)
  await Promise.all(members.map((instance) => answerOf(call.at(instance, leftMs), instance, answers)))
  return answers.answers.map(({ instance, error, value }) => ({
    instanceId: instance.id,
    address: instance.channel.name,
    ...(error === undefined ? { status: 'fulfilled', value } : { status: 'rejected', reason: error }),
  }))
}

async function answerOf(call: Call<unknown>, at: Instance, answers: Broadcast<Instance>): Promise<void> {
  try {
    answers.onAnswer(at, await call)
  } catch (error) {
    // Close the stream, which will never be read.
    if (isFenbuError(error, 'RPC_IS_A_STREAM')) await call[Symbol.asyncIterator]().return?.()
    answers.onFailure(at, error ?? new Error('rejected without a reason'))
  }
}

/** Waits for the first instance list. */
function awaitInstanceList({ world, target, method, timeoutMs, signal }: BroadcastCall): Promise<void> {
  signal?.throwIfAborted()
  if (target.list !== undefined) return Promise.resolve()
  const timedOut = (): Error =>
    rpcError(
      'RPC_DEADLINE_EXCEEDED',
      `${target.service}.${method}: no list of instances within ${timeoutMs} ms`,
      { outcome: 'not-executed' },
    )
  return boundedWait<void>(world.timers, { timeoutMs, signal, timedOut }, (resolve, reject) => {
    const waiter = { listed: () => resolve(), unlisted: reject }
    target.awaitList(waiter)
    return () => target.forget(waiter)
  })
}
