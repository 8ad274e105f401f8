import type { BrokerEngine } from '../../mq/engine/index.ts'
import { withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { RpcServer } from '../../rpc/index.ts'
import type { DatabaseWork } from '../capabilities/database-work.ts'
import type { AppTransactions } from '../capabilities/transactions.ts'
import type { ResolvedConnectOptions } from '../options.ts'
import type { DrainTime } from './drain-time.ts'

/** Time for which a drain waits for the broker after the handlers have ended, in ms. */
const BROKER_MS = 1_000

/** The parts of an application that run its code. */
interface Workers {
  readonly mq: BrokerEngine | undefined
  readonly transactions: AppTransactions | undefined
  readonly options: ResolvedConnectOptions
}

/**
 * Stops every source of new work at once, and waits for the work in flight. Closes nothing that this work may use: the
 * server still accepts the application's own calls. Leaders and workflows continue, because this work may be waiting for their results.
 */
export async function drainWork(
  { mq, transactions, options }: Workers,
  databaseWork: DatabaseWork,
  opening: Promise<RpcServer | undefined>,
  time: DrainTime,
): Promise<void> {
  const { leftMs } = time
  if (leftMs !== undefined) mq?.client.setDrainTimeout(leftMs)
  const ownWork = Promise.all([
    mq && stopConsumers(mq),
    transactions?.client.stopRecovery({ timeoutMs: leftMs }),
  ])

  // With a custom `consume.server`, own calls may use a socket and would be refused like any other.
  if (options.consume.server !== undefined) await ownWork
  const calls = opening.then((server) => server?.finishCalls(time.leftMs, ownWork))

  // A call or a message handler may watch a run until it reaches some state, whereas a stream forwards its watch for ever.
  const onlyStreams = opening.then((server) => server?.onlyStreams())
  void Promise.allSettled([ownWork, onlyStreams]).then(() => databaseWork.endWatches())
  await Promise.all([ownWork, calls])

  // The application may close its databases after the drain, and the events of its transactions wait in them.
  await time.waitFor(transactions?.client.flush())
}

/** `close` waits for the rest, so that the times of a silent broker and of other silent engines overlap. */
async function stopConsumers({ client }: BrokerEngine): Promise<void> {
  await client.finishHandlers()
  await withTimeout(nodeTimers, BROKER_MS, client.stopConsuming(), () => {})
}
