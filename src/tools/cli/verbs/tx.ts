import { Command } from 'commander'
import { normalizeUrl } from '../../../platform/base/index.ts'
import type { InDoubt } from '../../../transaction/index.ts'
import {
  checkLogFile,
  checkLogTables,
  checkLogUrl,
  isReplicatedLog,
  LOST_BRANCH_ADVICE,
  openDatabases,
  parseDatabases,
  parseDatabaseTarget,
  recover,
  resolveManually,
  stateOf,
  type Targets,
  waitsForSteps,
} from '../../inspect/transactions/index.ts'
import { withEngineCode } from '../clients/database-targets.ts'
import { withDatabaseTls } from '../clients/database-tls.ts'
import { type AccessFlags, withAccessFlags, withCoordination } from '../clients/with-coordination.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { print, printJson, printMessage } from '../output/output.ts'
import { type PageFlags, printNextPage, selectPage, withPageFlags } from '../output/paging.ts'
import { printTable } from '../output/table.ts'

interface Flags extends AccessFlags {
  readonly url: string
  readonly database: readonly string[]
  readonly schema?: string
  readonly json?: true
}

interface ResolveFlags extends Flags {
  readonly timeoutMs: number
  readonly rollBackUnknown?: true | string
  readonly commitUnknown?: string
  readonly commitBranch?: string
  readonly rollBackBranch?: string
  readonly replaced?: string
  readonly repaired?: string
  readonly stepsResolved?: string
}

const COLUMNS = ['TRANSACTION', 'WAITING', 'SINCE', 'STATE'] as const

/** Only the application can confirm or compensate steps, because it has their code. */
const STEPS_ADVICE =
  'Run a process that defines these steps; it retries them until they succeed. If they cannot succeed, complete them manually, then run: ' +
  'fenbu tx resolve --steps-resolved TRANSACTION'

const PIVOT_ADVICE =
  "Give that database with --database, as a user who may read fenbu_barrier. If it is lost or the row has expired, find out from the application's data " +
  'whether the transaction committed, confirm or compensate its steps manually, then run: fenbu tx resolve --steps-resolved TRANSACTION'

const ADVICE: Readonly<Record<InDoubt['state'], string>> = {
  'under-way':
    'No action is needed. Its coordinator finishes it, or another process recovers it if the coordinator dies.',
  committed: 'Any process connected to the log commits it. If none is running, run: fenbu tx resolve',
  aborted: STEPS_ADVICE,
  abandoned: 'Any process connected to the log rolls it back. If none is running, run: fenbu tx resolve',
  unknown:
    'Check whether these databases were used with another log. If not, run: fenbu tx resolve --roll-back-unknown. ' +
    'But if another database has committed its changes, run: fenbu tx resolve --commit-unknown TRANSACTION',
  called:
    "Keep both services running, and the caller delivers its decision; fenbu tx show with the caller's log explains a delay. " +
    'Only if the caller never will, run: fenbu tx resolve --commit-branch TRANSACTION, or --roll-back-branch TRANSACTION',
}

const EXAMPLES = `
Examples:
  fenbu tx list --url postgres://localhost/orders --database orders=postgres://localhost/orders \\
    --database stock=postgres://localhost/stock
  fenbu tx show 5f0c…/3/17 ...    with the same options: show the locked tables and what to do
  fenbu tx resolve ...            recover the transactions of dead coordinators

Give each database the name that the application uses in connect() of fenbu/transaction.`

export function txCommand(): Command {
  return new Command('tx')
    .description('Inspect and resolve in-doubt distributed transactions.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      withPageFlags(withTargets(new Command('list')))
        .description('List in-doubt transactions with their state in the decision log.')
        .option('--json', 'print JSON')
        .action((flags: Flags & PageFlags) => withPools(flags, (targets) => list(targets, flags))),
    )
    .addCommand(
      withTargets(new Command('show'))
        .description(
          'Show one in-doubt transaction, the tables in which it locks rows, the inputs of its pending steps, and how to resolve it.',
        )
        .argument('<transaction>', 'transaction id, as shown by fenbu tx list or by the database')
        .action((gid: string, flags: Flags) => withPools(flags, (targets) => show(targets, gid))),
    )
    .addCommand(
      withTargets(new Command('resolve'))
        .description(
          'Commit or roll back the in-doubt transactions of dead coordinators, according to the decision log. Transactions of live coordinators are skipped.',
        )
        .option('--timeout-ms <ms>', 'time limit for recovery', wholeNumber(1, 600_000), 30_000)
        .option(
          '--roll-back-unknown [transaction]',
          'also roll back the transactions that are unknown to this log, or only the given one; safe only if there is no other log',
        )
        .option(
          '--commit-unknown <transaction>',
          'commit a transaction that is unknown to this log; safe only if another database has committed it',
        )
        .option(
          '--replaced <name>',
          'declare that the former database of this name and its prepared branches are permanently lost, or that pg_upgrade has replaced its server; use :log for the original of a copied log',
        )
        .option(
          '--commit-branch <transaction>',
          'commit a remote branch whose caller has committed but will never deliver the decision',
        )
        .option(
          '--roll-back-branch <transaction>',
          'roll back a remote branch whose caller has not committed and never will',
        )
        .option(
          '--repaired <transaction>',
          'record that you have manually applied the changes of a lost branch',
        )
        .option(
          '--steps-resolved <transaction>',
          'record that you have manually confirmed or compensated the pending saga or TCC steps',
        )
        .action((flags: ResolveFlags) => withPools(flags, (targets) => resolve(targets, flags))),
    )
}

function withTargets(verb: Command): Command {
  const about = 'decision log: a database URL, fenbu:// or zookeeper://; the --tls-… flags apply only to it'
  withUrlFlag(verb, { about })
    .requiredOption('--database <name=url>', 'a participating database; repeat for each one', collect)
    .option(
      '--schema <name>',
      "PostgreSQL: the application's option schema; default: that of the search_path",
    )
  return withAccessFlags(verb)
}

function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value]
}

async function list(targets: Targets, flags: Flags & PageFlags): Promise<void> {
  const { databasesLeftOut, listInDoubt } = await import('../../../transaction/internal.ts')
  const { items, pages } = await selectPage(await listInDoubt(targets), flags)
  printNextPage(flags, pages)
  if (flags.json) printJson(items)
  else printTable(COLUMNS, items.map(row))
  const others = await databasesLeftOut(targets)
  if (others.length > 0)
    printMessage(
      `the log also refers to ${others.join()}: add each with --database to see its in-doubt branches`,
    )
}

function row(found: InDoubt): readonly string[] {
  const { gid, databases, forgotten, steps } = found
  return [gid, [...databases, ...forgotten, ...steps].join(), sinceOf(found), stateOf(found)]
}

/** Some databases do not report when a branch was prepared. */
function sinceOf({ sinceMs }: InDoubt): string {
  return sinceMs === undefined ? '-' : new Date(sinceMs).toISOString()
}

function adviceFor(found: InDoubt): string {
  if (found.forgotten.length > 0) return LOST_BRANCH_ADVICE
  if (found.pivot !== undefined) return PIVOT_ADVICE
  return waitsForSteps(found) ? STEPS_ADVICE : ADVICE[found.state]
}

/** The XID of a branch: `fenbu:<transaction id>:<database name>`. */
const BRANCH_XID = /^fenbu:(.+):[\w-]+$/

async function show(targets: Targets, name: string): Promise<void> {
  const { heldBy, listInDoubt } = await import('../../../transaction/internal.ts')
  const gid = BRANCH_XID.exec(name)?.[1] ?? name
  const all = await listInDoubt(targets, gid)
  const found = all.find((each) => each.gid === gid) ?? all.find(({ caller }) => caller === gid)
  if (found === undefined) {
    print(`${gid} is not in doubt: it is finished in these databases, or unknown to them`)
    return
  }
  const held = Object.entries(await heldBy(found, targets.databases))
  const lines = [
    ['transaction', found.gid],
    ['since', sinceOf(found)],
    ['state', stateOf(found)],
    ...held.map(([database, { tables, owner }]) => [
      database,
      `locks rows of ${tables.join()} as user ${owner}`,
    ]),
    ...(found.steps.length > 0 ? [['steps', found.steps.join()]] : []),
    ...(found.inputs ?? []).map(({ number, step, input }) => [`input ${number}`, `${step}: ${input}`]),
    ['action', adviceFor(found)],
  ]
  print(...lines.map(([what, text]) => `${what!.padEnd(11)}  ${text}`))
}

async function resolve(targets: Targets, flags: ResolveFlags): Promise<void> {
  const { timeoutMs, rollBackUnknown } = flags
  const manual = [
    ['roll-back-unknown', rollBackUnknown],
    ['commit-unknown', flags.commitUnknown],
    ['steps-resolved', flags.stepsResolved],
    ['repaired', flags.repaired],
    ['commit-branch', flags.commitBranch],
    ['roll-back-branch', flags.rollBackBranch],
  ] as const
  const [chosen, ...others] = manual.filter(([, given]) => given !== undefined)
  if (others.length > 0)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'give only one of --commit-…, --roll-back-…, --repaired and --steps-resolved',
    )
  const { forgetDatabase } = await import('../../../transaction/internal.ts')
  if (flags.replaced !== undefined)
    await forgetDatabase(targets.log, flags.replaced, targets.schema, targets.databases)
  if (chosen !== undefined && typeof chosen[1] === 'string') {
    const isResolved = await resolveManually(targets, chosen[0], chosen[1])
    print(isResolved ? '1 finished' : `${chosen[1]} has no pending steps`)
    return
  }
  const { recovered, rolledBack } = await recover(targets, timeoutMs, rollBackUnknown === true)
  print(`${recovered.length + rolledBack} finished`)
}

/** Timeout for the servers of a replicated log, in ms. */
const LOG_TIMEOUT_MS = 10_000

async function withPools(flags: Flags, action: (targets: Targets) => Promise<void>): Promise<void> {
  const { databases, close } = await openDatabases(parseDatabases(flags.database))
  const use = (log: Targets['log']): Promise<void> => action({ log, databases, schema: flags.schema })
  try {
    const url = normalizeUrl(flags.url)
    if (isReplicatedLog(url)) return await withCoordination({ ...flags, url, timeoutMs: LOG_TIMEOUT_MS }, use)
    if (flags.credentialsFile !== undefined)
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        '--credentials-file applies only to a log at fenbu:// or zookeeper://; for a database, put the credentials in its URL',
      )
    checkLogUrl(url)
    const log = withDatabaseTls(url, flags)
    await checkLogFile(log)
    await checkLogTables(log)
    await use(log)
  } catch (error) {
    throw withEngineCode(
      error,
      flags.database.map((each) => parseDatabaseTarget('--database', each)),
    )
  } finally {
    await close()
  }
}
