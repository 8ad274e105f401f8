import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type App, connect } from 'fenbu'
import type { Lease } from 'fenbu/lock'
import type { ConsensusName } from 'fenbu/server'
import { errorMessage } from '../base/error-message.ts'
import { burst } from '../load/burst.ts'
import { runUnderFaults } from '../load/chaos-run.ts'
import { waitForUnfinished } from '../run/completion.ts'
import {
  areComplete,
  completed,
  type Databases,
  type Engines,
  engineText,
  targetsOf,
  withoutSecrets,
} from '../run/engines.ts'
import { deleteOldRuns, RunFolder, type RunRecord, urlOfRun } from '../run/run-folder.ts'
import { Stores } from '../stores/stores.ts'
import { chooseMembers } from '../supervisor/cluster-members.ts'
import { type OpenShop, Shop } from '../supervisor/shop.ts'
import { openConsole } from '../supervisor/shop-console.ts'
import { demonstrate } from './demonstration.ts'
import { type Interrupts, listenForInterrupts } from './interrupts.ts'
import type { ShopOptions } from './options.ts'
import type { Terminal } from './terminal.ts'

/** The result of a run. `lastLine` is its JSON summary. */
interface RunResult {
  readonly exitCode: number
  readonly lastLine?: string
}

/** Opens the shop, does what the options ask for, and closes it whatever happens. Resolves with the exit code. */
export async function runShop(options: ShopOptions, terminal: Terminal): Promise<number> {
  const shop = new Shop(options, new RunFolder(options.run), terminal)
  const interrupts = listenForInterrupts(() => {
    shop.killAll()
    process.exit(INTERRUPTED)
  })
  const opened: Opened = {}
  let { exitCode, lastLine } = await openAndWork(options, shop, opened, interrupts, terminal)
  terminal.heading('Closing the shop')
  try {
    await shop.close(async () => {
      await opened.app?.close()
      const onProgress = (left: number): void => terminal.progress(`${left} orders or transactions to finish`)
      const left = opened.shop ? await waitForUnfinished(opened.shop.stores, onProgress) : 0
      if (left > 0)
        throw new Error(
          `${left} orders or transactions are not finished; resume them with --run ${options.run}`,
        )
    })
  } catch (error) {
    terminal.warn(errorMessage(error))
    exitCode ||= 1
  }
  await opened.stores?.close()
  interrupts.stop()
  if (lastLine !== undefined) terminal.line(`\n${lastLine}`)
  return exitCode
}

const INTERRUPTED = 130

/** The resources opened so far. */
interface Opened {
  stores?: Stores
  app?: App<Lease>
  shop?: OpenShop
}

async function openAndWork(
  options: ShopOptions,
  shop: Shop,
  opened: Opened,
  interrupts: Interrupts,
  terminal: Terminal,
): Promise<RunResult> {
  try {
    terminal.heading(`Opening the shop, run ${options.run}`)
    const chosen = await interrupts.race(openEngines(options, shop))
    const start = () => interrupts.race(shop.open(engineText(chosen)))
    // The monolith contains the server, so it must start before the supervisor connects.
    const monolith = options.shape === 'monolith' ? await start() : undefined
    opened.stores = await Stores.open(chosen.databases, options.run)
    opened.app = await reach(chosen, interrupts.signal)
    const { app, stores } = opened
    shop.reportTotals(stores)
    const engines = await namesOf(app, stores, interrupts.signal)
    const coordinator = `${withoutSecrets(chosen.coordination ?? '')}, server version ${engines.coordination}`
    terminal.done(
      chosen.registry === undefined
        ? `the registry is at ${coordinator}`
        : `the registry is at ${app.status.registry.url}; locks and ids are at ${coordinator}`,
    )
    terminal.done(`orders and stock are in two databases, ${engines.databases}; mode ${options.mode}`)
    terminal.done(`messages go through ${app.mq.status.url}, ${engines.mq}`)
    opened.shop = { ...(monolith ?? (await start())), app, stores, engines }
    if (options.port !== 0 && !opened.shop.gatewayUrl.endsWith(`:${options.port}`))
      terminal.warn(`port ${options.port} is taken by another program; the gateway chose a free one`)
    return await work(options, opened.shop, chosen, interrupts, terminal)
  } catch (error) {
    if (interrupts.signal.aborted) return { exitCode: INTERRUPTED }
    terminal.warn(error instanceof Error ? error.message : String(error))
    return { exitCode: 1 }
  }
}

async function work(
  options: ShopOptions,
  shop: OpenShop,
  engines: Engines,
  interrupts: Interrupts,
  terminal: Terminal,
): Promise<RunResult> {
  let result: RunResult = { exitCode: 0 }
  const { orders, burst: burstSize } = options
  if (orders !== undefined)
    result = await interrupts.race(runUnderFaults({ ...options, orders }, shop, interrupts.signal, terminal))
  else if (burstSize !== undefined)
    result = await interrupts.race(
      burst({ ...options, orders: burstSize }, shop, interrupts.signal, terminal),
    )
  else await interrupts.race(demonstrate(options, shop, terminal))
  if (options.exit) return result

  const log = (line: string): void => terminal.line(`  console: ${line}`, 'dim')
  const { link, close } = await openConsole(engines, shop.stores.urls, options, log)
  terminal.heading('The shop is open')
  for (const [what, command] of suggestions(options.run, shop, engines, link)) {
    terminal.line(`  ${what}`, 'dim')
    terminal.line(`    ${command}`, 'cyan')
  }
  terminal.line('  Ctrl-C closes it.\n', 'dim')
  await interrupts.requested
  await close()
  return result
}

/** Prepares the databases, and starts fenbu servers for whatever `--engines` does not name. */
async function openEngines(
  options: ShopOptions,
  shop: Shop,
): Promise<Engines & { readonly databases: Databases }> {
  const { engines, run, mode } = options
  const folder = new RunFolder(run)
  await deleteOldRuns(run)
  await folder.create()
  const before = await folder.read()
  // Only the original mode can recover the unfinished transactions of a run.
  if (before && before.mode !== mode)
    throw new Error(`the run ${run} was created with --mode ${before.mode}; reopen it with the same mode`)
  const shards = before?.databases.shards ?? 0
  if (before && shards !== options.shards)
    throw new Error(
      `the run ${run} was created ${shards ? `with --shards ${shards}` : 'without --shards'}; reopen it in the same way`,
    )
  const databases = { ...(engines.databases ?? folder.databases), shards: options.shards || undefined }
  await Stores.prepare(databases, run, options.stock, mode).catch((error: unknown) => {
    throw new Error(`cannot open the databases: ${errorMessage(error)}`)
  })
  const members = engines.coordination === undefined ? await membersOf(options, before) : undefined
  const consensus = consensusOf(options, before)
  const named = members
    ? { ...engines, coordination: await shop.openCluster(members, consensus) }
    : { ...engines, coordination: engines.coordination && urlOfRun(engines.coordination, run) }
  const chosen = areComplete(named) ? named : completed(named, await shop.openServer())
  await folder.write({
    run,
    databases,
    mode,
    ...(members && { members, consensus }),
    pid: process.pid,
    startedMs: Date.now(),
  })
  return { ...chosen, registry: engines.registry && urlOfRun(engines.registry, run), databases }
}

/** A reopened run must reuse the addresses of its cluster members. */
async function membersOf(
  { cluster, run }: ShopOptions,
  before: RunRecord | undefined,
): Promise<readonly string[] | undefined> {
  if (before === undefined) return cluster === undefined ? undefined : await chooseMembers(cluster)
  const count = before.members?.length
  if (cluster !== undefined && cluster !== count)
    throw new Error(
      `the run ${run} has its registry on ${count ?? 1} servers; leave --cluster out to open it again`,
    )
  return before.members
}

/** A reopened run keeps the protocol of its cluster. */
function consensusOf({ consensus, run }: ShopOptions, before: RunRecord | undefined): ConsensusName {
  const recorded = before && (before.consensus ?? 'raft')
  if (recorded !== undefined && consensus !== undefined && consensus !== recorded)
    throw new Error(`the run ${run} uses ${recorded}; leave --consensus out to open it again`)
  return recorded ?? consensus ?? 'raft'
}

/** Resolves when the engines have answered. */
async function reach(engines: Engines, signal: AbortSignal): Promise<App<Lease>> {
  try {
    return await connect(targetsOf(engines), { signal, timeoutMs: ANSWER_MS_MAX })
  } catch (error) {
    throw new Error(
      `cannot connect to an engine: ${errorMessage(error)}\n` +
        '    Start it, correct --engines, or omit --engines to use a built-in fenbu server.',
    )
  }
}

async function namesOf(
  { coordination, mq }: App<Lease>,
  stores: Stores,
  signal: AbortSignal,
): Promise<OpenShop['engines']> {
  await mq.ready({ signal })
  return {
    coordination: await coordination.serverVersion({ signal }),
    mq: mq.status.broker ?? '',
    databases: await stores.version(),
  }
}

const ANSWER_MS_MAX = 5_000

/** Commands for the user to try, each with its caption. */
function suggestions(
  run: string,
  { app, gatewayUrl, orderProviders }: OpenShop,
  { coordination, registry, mq }: Engines,
  consoleLink: string | undefined,
): readonly (readonly [string, string])[] {
  const [first] = orderProviders
  const engines = engineText({ coordination, mq })
  const shown = withoutSecrets(engines)
  const note = shown === engines ? '' : '  # add the credentials and parameters of the URLs'
  const registryUrl = registry ? `'${app.status.registry.url}'` : withoutSecrets(coordination ?? '')
  const statistics = fileURLToPath(new URL('../statistics.js', import.meta.url))
  return [
    ['Place orders and inject faults in a browser:', gatewayUrl],
    ...(consoleLink
      ? [['Look at its services, queues, transactions and locks in the console:', consoleLink] as const]
      : []),
    [
      'Order:',
      `curl -s -X POST ${gatewayUrl}/orders -H 'content-type: application/json' -d '{"item":"HHKB键盘"}'`,
    ],
    [
      'Order asynchronously, then query the status:',
      `curl -s -X POST '${gatewayUrl}/orders?async' -H 'content-type: application/json' -d '{"item":"HHKB键盘","requestId":"later-1"}'; curl -s ${gatewayUrl}/orders/later-1`,
    ],
    [
      'Add a subscriber that counts asynchronous sales:',
      `node ${relative('', statistics)} --engines '${shown}' --run ${run}${note}`,
    ],
    [`Kill ${first?.name} and order again:`, `kill -9 ${first?.pid}`],
    ['List the registered services:', `npx fenbu services --registry ${registryUrl}`],
  ]
}
