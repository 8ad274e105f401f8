import { existsSync } from 'node:fs'
import { Command, Option } from 'commander'
import { normalizeUrl, sleep } from '../../base/index.ts'
import type { CoordinationClient } from '../../engines/index.ts'
import { nodeTimers } from '../../host/index.ts'
import type { DatabaseHandle, InDoubt, Transactions } from '../../transaction/index.ts'
import { withDatabaseTls } from '../database-tls.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printJson, printMessage, printTable } from '../output.ts'
import { type PageFlags, printNextPage, selectPage, withPageFlags } from '../paging.ts'
import { withUrlFlag } from '../url-flag.ts'
import { type AccessFlags, withAccessFlags, withCoordination } from '../with-coordination.ts'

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

/** Hidden aliases: the released spellings of three flags. */
interface AliasFlags {
  readonly commitPart?: string
  readonly rollBackPart?: string
  readonly stepsDone?: string
}

interface Targets {
  readonly log: string | CoordinationClient
  readonly databases: Readonly<Record<string, DatabaseHandle>>
  readonly schema: string | undefined
}

const COLUMNS = ['TRANSACTION', 'WAITING', 'SINCE', 'STATE'] as const

const STATES: Readonly<Record<InDoubt['state'], string>> = {
  'under-way': 'in progress: its coordinator is alive and has not decided yet',
  committed: 'committed, but not yet applied by these participants',
  aborted: 'rolled back, but these steps are not compensated yet',
  abandoned: 'abandoned: its coordinator died before deciding, so it will be rolled back',
  unknown: 'unknown: its coordinator is not in this log, so it will not be recovered automatically',
  called: 'prepared, waiting for the decision on the calling transaction',
}

/** Only the application can confirm or compensate steps, because it has their code. */
const STEPS_ADVICE =
  'Run a process that defines these steps; it retries them until they succeed. If they cannot succeed, complete them manually, then run: ' +
  'fenbu tx resolve --steps-resolved TRANSACTION'

const PIVOT_ADVICE =
  "Give that database with --database, as a user who may read fenbu_barrier. If it is lost or the row has expired, find out from the application's data " +
  'whether the transaction committed, confirm or compensate its steps manually, then run: fenbu tx resolve --steps-resolved TRANSACTION'

const LOST_BRANCH_ADVICE =
  'Apply the missing changes manually, then run: fenbu tx resolve --repaired TRANSACTION'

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
          'Show one in-doubt transaction, the tables in which it locks rows, and how to resolve it.',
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
          'declare that the former database of this name and its prepared branches are permanently lost; use :log for the original of a copied log',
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
        .addOption(new Option('--commit-part <transaction>').hideHelp())
        .addOption(new Option('--roll-back-part <transaction>').hideHelp())
        .addOption(new Option('--steps-done <transaction>').hideHelp())
        .action((flags: ResolveFlags) => withPools(flags, (targets) => resolve(targets, withAliases(flags)))),
    )
}

function withAliases({
  commitPart,
  rollBackPart,
  stepsDone,
  ...flags
}: ResolveFlags & AliasFlags): ResolveFlags {
  return {
    ...(commitPart !== undefined && { commitBranch: commitPart }),
    ...(rollBackPart !== undefined && { rollBackBranch: rollBackPart }),
    ...(stepsDone !== undefined && { stepsResolved: stepsDone }),
    ...flags,
  }
}

function withTargets(verb: Command): Command {
  const about = 'decision log: a database URL, fenbu:// or zookeeper://; the --tls-… flags apply only to it'
  withUrlFlag(verb, { about, aliases: ['log'] })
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
  const { databasesLeftOut, listInDoubt } = await import('../../transaction/index.ts')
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

function stateOf({ state, missing, problem, caller, forgotten, pivot }: InDoubt): string {
  if (pivot !== undefined)
    return `unknown: its commit in ${pivot} decides it, and cannot be read (${problem})`
  if (caller !== undefined) return `${STATES[state]} ${caller}`
  if (forgotten.length > 0) return `committed, but its branch in ${forgotten.join()} was lost or rolled back`
  const others = state === 'committed' || state === 'abandoned' ? missing : []
  const why = problem === undefined ? '' : ` (${problem})`
  return others.length === 0
    ? `${STATES[state]}${why}`
    : `${STATES[state]}; recovery also needs the databases ${others.join()}`
}

/** True if only steps are pending. This command can complete database branches, but not steps. */
function waitsForSteps({ state, databases }: InDoubt): boolean {
  return state === 'aborted' || (state === 'committed' && databases.length === 0)
}

function adviceFor(found: InDoubt): string {
  if (found.forgotten.length > 0) return LOST_BRANCH_ADVICE
  if (found.pivot !== undefined) return PIVOT_ADVICE
  return waitsForSteps(found) ? STEPS_ADVICE : ADVICE[found.state]
}

/** The XID of a branch: `fenbu:<transaction id>:<database name>`. */
const BRANCH_XID = /^fenbu:(.+):[\w-]+$/

async function show(targets: Targets, name: string): Promise<void> {
  const { heldBy, listInDoubt } = await import('../../transaction/index.ts')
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
    ['action', adviceFor(found)],
  ]
  print(...lines.map(([what, text]) => `${what!.padEnd(11)}  ${text}`))
}

async function resolve(targets: Targets, flags: ResolveFlags): Promise<void> {
  const { timeoutMs, rollBackUnknown, commitUnknown, stepsResolved, repaired } = flags
  const manual = [
    rollBackUnknown,
    commitUnknown,
    stepsResolved,
    repaired,
    flags.commitBranch,
    flags.rollBackBranch,
  ]
  if (manual.filter((flag) => flag !== undefined).length > 1)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'give only one of --commit-…, --roll-back-…, --repaired and --steps-resolved',
    )
  const transaction = await import('../../transaction/index.ts')
  if (flags.replaced !== undefined)
    await transaction.forgetDatabase(targets.log, flags.replaced, targets.schema)
  if (stepsResolved !== undefined) {
    const isResolved = await transaction.forgetSteps(
      targets.log,
      stepsResolved,
      targets.databases,
      targets.schema,
    )
    print(isResolved ? '1 finished' : `${stepsResolved} has no pending steps`)
    return
  }
  const branch = flags.commitBranch ?? flags.rollBackBranch
  if (branch !== undefined) {
    if (!(await transaction.endRemoteBranch(targets, branch, flags.commitBranch ? 'commit' : 'abort')))
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `${branch} is not a branch that waits for a caller; use the id shown by fenbu tx list`,
      )
    print('1 finished')
    return
  }
  if (repaired !== undefined) {
    if (!(await transaction.markRepaired(targets, repaired)))
      throw cliError('CLI_ARGUMENT_INVALID', `none of these databases has lost a branch of ${repaired}`)
    print('1 finished')
    return
  }
  const named = typeof rollBackUnknown === 'string' ? rollBackUnknown : commitUnknown
  if (named !== undefined) {
    const end = named === commitUnknown ? transaction.commitUnknown : transaction.rollBackUnknown
    if (!(await end(targets, named)))
      throw cliError(
        'CLI_ARGUMENT_INVALID',
        `${named} is not in doubt, or its coordinator is known to this log`,
      )
    print('1 finished')
    return
  }
  const left = async (): Promise<readonly InDoubt[]> =>
    (await transaction.listInDoubt(targets)).filter(
      (found) => ['committed', 'abandoned'].includes(found.state) && !waitsForSteps(found),
    )
  const untilMs = performance.now() + timeoutMs
  const before = await left()
  // Once connected to the log, this process recovers dead coordinators as any application process does.
  const transactions = await transaction.connect({ ...targets, leaseMs: LEASE_MS })
  try {
    for (;;) {
      await transactions.resolvePivots()
      const now = await left()
      if (now.length === 0) break
      if (performance.now() > untilMs) throw notResolved(now, transactions)
      await sleep(nodeTimers, POLL_INTERVAL_MS)
    }
    const unknown = rollBackUnknown ? await transaction.rollBackUnknown(targets) : 0
    const after = await transaction.listInDoubt(targets)
    const broken = after.filter(({ forgotten }) => forgotten.length > 0)
    if (broken.length > 0) throw notRepaired(broken)
    const unproved = rollBackUnknown ? after.filter(({ state, pivot }) => state === 'unknown' && !pivot) : []
    if (unproved.length > 0) throw notProved(unproved)
    print(`${before.length + unknown} finished`)
  } finally {
    await transactions.close()
  }
}

const LEASE_MS = 1_000
const POLL_INTERVAL_MS = 250

function notResolved(left: readonly InDoubt[], { problems }: Transactions): Error {
  const missing = [...new Set(left.flatMap((found) => found.missing))]
  const why = missing.length > 0 ? [`--database is missing for ${missing.join()}`, ...problems] : problems
  const text = `${left.length} transactions are still in doubt${why.map((each) => `; ${each}`).join('')}`
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notProved(unproved: readonly InDoubt[]): Error {
  const text =
    `not rolled back, because they may belong to another deployment: ${unproved.map(({ gid }) => gid).join(', ')}. ` +
    'Check each with fenbu tx show, then run: fenbu tx resolve --roll-back-unknown TRANSACTION'
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notRepaired(broken: readonly InDoubt[]): Error {
  const each = broken.map((found) => `${found.gid}: ${stateOf(found)}. `)
  return cliError('CLI_TRANSACTIONS_LEFT', `${each.join('')}${LOST_BRANCH_ADVICE}`)
}

/** The part of `--database` that is safe to quote. In an invalid URL, the password could be anywhere after it. */
const BEFORE_CREDENTIALS = /^[\w-]*(=\w+:)?/

async function withPools(flags: Flags, action: (targets: Targets) => Promise<void>): Promise<void> {
  const databases: Record<string, DatabaseHandle> = {}
  const closing: (() => Promise<void>)[] = []
  try {
    for (const each of flags.database) {
      const [, name, url] =
        /^([\w-]+)=\s*((?:(?:postgres(?:ql)?|mysql|mariadb):\/\/|sqlite:).+)$/i.exec(each.trim()) ?? []
      if (name === undefined || url === undefined || Object.hasOwn(databases, name))
        throw cliError(
          'CLI_ARGUMENT_INVALID',
          `--database ${BEFORE_CREDENTIALS.exec(each)![0]}…: expected NAME=postgres://HOST/DATABASE, NAME=mysql://HOST/DATABASE or NAME=sqlite:FILE, with each name used once`,
        )
      const { handle, close } = await openDatabase(normalizeUrl(url))
      databases[name] = handle
      closing.push(close)
    }
    await withLog(flags, (log) => action({ log, databases, schema: flags.schema }))
  } finally {
    await Promise.all(closing.map((close) => close()))
  }
}

/** Timeout for the servers of a replicated log, in ms. */
const LOG_TIMEOUT_MS = 10_000

async function withLog(flags: Flags, use: (log: Targets['log']) => Promise<void>): Promise<void> {
  const log = normalizeUrl(flags.url)
  if (/^(fenbu|zookeeper):/.test(log))
    return withCoordination({ ...flags, url: log, timeoutMs: LOG_TIMEOUT_MS }, use)
  if (flags.credentialsFile !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--credentials-file applies only to a log at fenbu:// or zookeeper://; for a database, put the credentials in its URL',
    )
  // The PostgreSQL driver accepts any string and would connect to its default host.
  if (!/^(postgres|postgresql|sqlite):/.test(log))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'the decision log: expected postgres://HOST/DATABASE, sqlite:FILE, fenbu://HOSTS/PATH or zookeeper://HOSTS/PATH',
    )
  const url = withDatabaseTls(log, flags)
  if (url.startsWith('sqlite:')) await checkLogFile(url)
  await use(url)
}

async function openDatabase(
  url: string,
): Promise<{ readonly handle: DatabaseHandle; close(): Promise<void> }> {
  const { openMysqlPool, openPostgresPool } = await import('../../engines/index.ts')
  if (url.startsWith('sqlite:')) {
    await checkFile(url)
    const { openSqlite } = await import('../../transaction/index.ts')
    const file = await openSqlite(url)
    return { handle: file, close: () => file.close() }
  }
  const pool = await (url.startsWith('postgres') ? openPostgresPool(url) : openMysqlPool(url))
  return { handle: pool, close: () => pool.end() }
}

/** Opening a misspelled path would create an empty database, in which nothing seems to be in doubt. */
async function checkFile(url: string): Promise<void> {
  const { sqlitePathOf } = await import('../../engines/index.ts')
  const path = sqlitePathOf(url)
  if (!existsSync(path)) throw cliError('CLI_ARGUMENT_INVALID', `the file ${path} does not exist`)
}

/**
 * Rejects an application database that was given as the log, since it would show no decisions. An empty file is
 * accepted: it replaces a lost log.
 */
async function checkLogFile(url: string): Promise<void> {
  await checkFile(url)
  const { openSqlite } = await import('../../transaction/index.ts')
  const file = await openSqlite(url)
  const { rows } = await file
    .query<{ name: string }>(`select name from sqlite_master where type = 'table'`)
    .finally(() => file.close())
  const other = rows.find(({ name }) => !/^(fenbu|sqlite)_/.test(name))
  if (other && !rows.some(({ name }) => name === 'fenbu_coordinator'))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${file.path} is not a decision log (it has the table ${other.name} and no decisions); use the file that is passed to connect() as log`,
    )
}
