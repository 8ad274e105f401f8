import type { RpcServer } from '../rpc/index.ts'
import { warn } from '../telemetry/index.ts'
import type { AppParts } from './connected-app.ts'
import type { DrainTime } from './drain-time.ts'

/**
 * Default time for the holders of locks, in ms. It is short because a program may hold a lock for its whole life, and
 * leave the release to `close`.
 */
const LOCK_HOLDERS_MS = 3_000

/** The parts of an application that run its code. */
type Workers = Pick<AppParts, 'mq' | 'locks' | 'transactions' | 'options'>

/**
 * Stops every source of new work at once, and waits for the work in flight. Closes nothing that this work may use: the
 * server still accepts the application's own calls.
 */
export async function drainWork(
  { mq, locks, transactions, options }: Workers,
  opening: Promise<RpcServer | undefined>,
  time: DrainTime,
): Promise<void> {
  const { leftMs } = time
  if (leftMs !== undefined) mq?.client.setDrainTimeout(leftMs)
  const ownWork = Promise.all([
    mq?.client.stopConsuming(),
    // Not in this tick: a leader's abort listener may call `close`, which must find the drain begun.
    Promise.resolve().then(() => locks?.resignLeaders(leftMs)),
    locks?.waitForUsers(time.leftOf(LOCK_HOLDERS_MS)),
    transactions?.client.stopRecovery({ timeoutMs: leftMs }),
  ])

  // With a custom `consume.server`, own calls may use a socket and would be refused like any other.
  if (options.consume.server !== undefined) await ownWork
  const calls = opening.then((server) => server?.finishCalls(time.leftMs, ownWork))
  await Promise.all([ownWork, calls])

  // The application may close its databases after the drain. Locks may have been taken meanwhile, and the events of
  // its transactions wait in those databases.
  await locks?.waitForUsers(time.leftOf(LOCK_HOLDERS_MS))
  await time.waitFor(transactions?.client.flush())
}

/** Waits for the work that has begun since the drain, such as that of an HTTP request. */
export async function finishLateWork(
  { locks, transactions }: Workers,
  time: DrainTime,
  lastSteps: DrainTime,
): Promise<void> {
  const [inUse = []] = await Promise.all([
    locks?.waitForUsers(time.leftOf(LOCK_HOLDERS_MS)),
    lastSteps.waitFor(transactions?.client.flush()),
  ])
  if (inUse.length > 0)
    warn(
      `the shutdown no longer waits for the locks ${inUse.join(', ')}, and releases them; release them before closing the application, or set drainTimeoutMs for longer work`,
      { type: 'FenbuShutdown' },
    )
}
