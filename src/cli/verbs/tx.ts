import { existsSync } from 'node:fs'
import { Command } from 'commander'
import { normalizeUrl } from '../../base/index.ts'
import type { CoordinationClient } from '../../engines/index.ts'
import type { DatabaseHandle, InDoubt, Transactions } from '../../transaction/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../numbers.ts'
import { print, printJson, printMessage, printTable } from '../output.ts'
import { type AccessFlags, withAccessFlags, withCoordination } from '../with-coordination.ts'

interface Flags extends AccessFlags {
  readonly log: string
  readonly database: readonly string[]
  readonly json?: true
}

interface ResolveFlags extends Flags {
  readonly timeoutMs: number
  readonly rollBackUnknown?: true | string
  readonly commitUnknown?: string
  readonly commitPart?: string
  readonly rollBackPart?: string
  readonly replaced?: string
  readonly repaired?: string
  readonly stepsDone?: string
}

interface Targets {
  readonly log: string | CoordinationClient
  readonly databases: Readonly<Record<string, DatabaseHandle>>
}

const COLUMNS = ['TRANSACTION', 'WAITING', 'SINCE', 'STATE'] as const

const STATES: Readonly<Record<InDoubt['state'], string>> = {
  'under-way': 'its process lives and has not decided yet',
  committed: 'it is committed, and these have not heard of it yet',
  aborted: 'it was rolled back, and these steps are not cancelled yet',
  abandoned: 'its process ended before it decided: it will be rolled back',
  unknown: 'this log does not know who began it: nobody will end it',
  called: 'it waits for another service, which has called this one, to decide',
}

/** Only the application has their functions. */
const STEPS_TO_DO =
  'Any process tells its steps again and again that has defined them. If that cannot succeed, do it by hand, and then: ' +
  'fenbu tx resolve --steps-done TRANSACTION'

const FORGOTTEN_TO_DO =
  'Make by hand the changes that are missing there, and then: fenbu tx resolve --repaired TRANSACTION'

const WHAT_TO_DO: Readonly<Record<InDoubt['state'], string>> = {
  'under-way': 'Nothing: its process ends it, or others do once that is gone.',
  committed: 'Any process that is connected to the log tells them; if there is none, fenbu tx resolve does.',
  aborted: STEPS_TO_DO,
  abandoned: 'Any process that is connected to the log ends it; if there is none, fenbu tx resolve does.',
  unknown:
    'Look for another log that these databases have had. If there is none: fenbu tx resolve --roll-back-unknown; ' +
    'but if another database shows its changes: fenbu tx resolve --commit-unknown TRANSACTION',
  called:
    'Keep both services running: the caller tells this one, and fenbu tx show with its log says why it has not. ' +
    'Only if it never will: fenbu tx resolve --commit-part TRANSACTION, or --roll-back-part TRANSACTION',
}

const EXAMPLES = `
Examples:
  fenbu tx list --log postgres://localhost/orders --database orders=postgres://localhost/orders \\
    --database stock=postgres://localhost/stock
  fenbu tx show 5f0c…/3/17 ...   the same options: what it keeps from others, and what to do
  fenbu tx resolve ...           finishes what ended processes have left

Databases have the names that connect() of fenbu/transaction gives them.`

export function txCommand(): Command {
  return new Command('tx')
    .description('See transactions over several databases that are in doubt, and finish them.')
    .addHelpText('after', EXAMPLES)
    .addCommand(
      withTargets(new Command('list'))
        .description('List what databases have promised to commit, and what the log says to that.')
        .option('--json', 'one JSON document')
        .action((flags: Flags) => withPools(flags, (targets) => list(targets, flags))),
    )
    .addCommand(
      withTargets(new Command('show'))
        .description('Show one of them: the tables in which it holds rows, and what to do about it.')
        .argument('<transaction>', 'as list names it, or a database')
        .action((gid: string, flags: Flags) => withPools(flags, (targets) => show(targets, gid))),
    )
    .addCommand(
      withTargets(new Command('resolve'))
        .description('Finish what ended processes have left, as it was decided. What lives is left alone.')
        .option('--timeout-ms <ms>', 'how long to try', wholeNumber(1, 600_000), 30_000)
        .option(
          '--roll-back-unknown [transaction]',
          'also roll back what this log has never heard of, or only that transaction: only if there is no other log',
        )
        .option(
          '--commit-unknown <transaction>',
          'commit one that this log has never heard of: only if another database has',
        )
        .option(
          '--replaced <name>',
          'the database that had this name is gone for good, with its promises; :log for the original of a copied log',
        )
        .option('--commit-part <transaction>', 'commit what a caller has committed and will never tell')
        .option('--roll-back-part <transaction>', 'roll back what a caller has not committed and never will')
        .option('--repaired <transaction>', 'you have made by hand the changes that a database had forgotten')
        .option('--steps-done <transaction>', 'forget its steps: you have done by hand what they could not')
        .action((flags: ResolveFlags) => withPools(flags, (targets) => resolve(targets, flags))),
    )
}

function withTargets(verb: Command): Command {
  verb
    .requiredOption('--log <url>', 'where decisions are kept: a database, fenbu:// or zookeeper://')
    .requiredOption('--database <name=url>', 'one that takes part; may be given several times', collect)
  return withAccessFlags(verb)
}

function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value]
}

async function list(targets: Targets, { json }: Flags): Promise<void> {
  const { databasesLeftOut, listInDoubt } = await import('../../transaction/index.ts')
  const found = await listInDoubt(targets)
  if (json) printJson(found)
  else printTable(COLUMNS, found.map(row))
  const others = await databasesLeftOut(targets)
  if (others.length > 0)
    printMessage(`the log also knows ${others.join()}: give each with --database to see what waits there`)
}

function row(found: InDoubt): readonly string[] {
  const { gid, databases, forgotten, steps } = found
  return [gid, [...databases, ...forgotten, ...steps].join(), sinceOf(found), stateOf(found)]
}

/** Not every database says when it gave its promise. */
function sinceOf({ sinceMs }: InDoubt): string {
  return sinceMs === undefined ? '-' : new Date(sinceMs).toISOString()
}

function stateOf({ state, missing, problem, caller, forgotten }: InDoubt): string {
  if (caller !== undefined) return `${STATES[state]} ${caller}`
  if (forgotten.length > 0)
    return `it is committed, but its part in ${forgotten.join()} was lost or rolled back`
  const others = state === 'committed' || state === 'abandoned' ? missing : []
  const why = problem === undefined ? '' : ` (${problem})`
  return others.length === 0
    ? `${STATES[state]}${why}`
    : `${STATES[state]}, by a process that also has the databases ${others.join()}`
}

/** Databases can be told from here; steps only by the application. */
function waitsForSteps({ state, databases }: InDoubt): boolean {
  return state === 'aborted' || (state === 'committed' && databases.length === 0)
}

function whatToDo(found: InDoubt): string {
  if (found.forgotten.length > 0) return FORGOTTEN_TO_DO
  return waitsForSteps(found) ? STEPS_TO_DO : WHAT_TO_DO[found.state]
}

/** Databases name it with their own name behind it. */
const IN_A_DATABASE = /^fenbu:(.+):[\w-]+$/

async function show(targets: Targets, name: string): Promise<void> {
  const { heldBy, listInDoubt } = await import('../../transaction/index.ts')
  const gid = IN_A_DATABASE.exec(name)?.[1] ?? name
  const all = await listInDoubt(targets, gid)
  const found = all.find((each) => each.gid === gid) ?? all.find(({ caller }) => caller === gid)
  if (found === undefined) {
    print(`${gid} is not in doubt: these databases have ended it, or never heard of it`)
    return
  }
  const held = Object.entries(await heldBy(found, targets.databases))
  const lines = [
    ['transaction', found.gid],
    ['since', sinceOf(found)],
    ['state', stateOf(found)],
    ...held.map(([database, { tables, owner }]) => [database, `holds rows of ${tables.join()} for ${owner}`]),
    ...(found.steps.length > 0 ? [['steps', found.steps.join()]] : []),
    ['do', whatToDo(found)],
  ]
  print(...lines.map(([what, text]) => `${what!.padEnd(11)}  ${text}`))
}

async function resolve(targets: Targets, flags: ResolveFlags): Promise<void> {
  const { timeoutMs, rollBackUnknown, commitUnknown, stepsDone, repaired } = flags
  const byHand = [rollBackUnknown, commitUnknown, stepsDone, repaired, flags.commitPart, flags.rollBackPart]
  if (byHand.filter((flag) => flag !== undefined).length > 1)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'give --commit-…, --roll-back-…, --repaired and --steps-done one at a time',
    )
  const transaction = await import('../../transaction/index.ts')
  if (flags.replaced !== undefined) await transaction.forgetDatabase(targets.log, flags.replaced)
  if (stepsDone !== undefined) {
    const isForgotten = await transaction.forgetSteps(targets.log, stepsDone)
    print(isForgotten ? '1 finished' : `no step of ${stepsDone} waits for a decision`)
    return
  }
  const part = flags.commitPart ?? flags.rollBackPart
  if (part !== undefined) {
    if (!(await transaction.endRemoteBranch(targets, part, flags.commitPart ? 'commit' : 'abort')))
      throw cliError('CLI_ARGUMENT_INVALID', `${part} waits for no caller: name it as fenbu tx list does`)
    print('1 finished')
    return
  }
  if (repaired !== undefined) {
    if (!(await transaction.markRepaired(targets, repaired)))
      throw cliError('CLI_ARGUMENT_INVALID', `none of these databases has forgotten a part of ${repaired}`)
    print('1 finished')
    return
  }
  const named = typeof rollBackUnknown === 'string' ? rollBackUnknown : commitUnknown
  if (named !== undefined) {
    const end = named === commitUnknown ? transaction.commitUnknown : transaction.rollBackUnknown
    if (!(await end(targets, named)))
      throw cliError('CLI_ARGUMENT_INVALID', `${named} is not in doubt, or this log knows who began it`)
    print('1 finished')
    return
  }
  const left = async (): Promise<readonly InDoubt[]> =>
    (await transaction.listInDoubt(targets)).filter(
      (found) => ['committed', 'abandoned'].includes(found.state) && !waitsForSteps(found),
    )
  const untilMs = performance.now() + timeoutMs
  const before = await left()
  // Connected to the log, this process does what every other one does for those that are gone.
  const transactions = await transaction.connect({ ...targets, leaseMs: LEASE_MS })
  try {
    for (let now = before; now.length > 0; now = await left()) {
      if (performance.now() > untilMs) throw notResolved(now, transactions)
      await new Promise((done) => setTimeout(done, LOOK_MS))
    }
    const unknown = rollBackUnknown ? await transaction.rollBackUnknown(targets) : 0
    const after = await transaction.listInDoubt(targets)
    const broken = after.filter(({ forgotten }) => forgotten.length > 0)
    if (broken.length > 0) throw notRepaired(broken)
    const unproved = rollBackUnknown ? after.filter(({ state }) => state === 'unknown') : []
    if (unproved.length > 0) throw notProved(unproved)
    print(`${before.length + unknown} finished`)
  } finally {
    await transactions.close()
  }
}

const LEASE_MS = 1_000
const LOOK_MS = 250

function notResolved(left: readonly InDoubt[], { problems }: Transactions): Error {
  const missing = [...new Set(left.flatMap((found) => found.missing))]
  const why = missing.length > 0 ? [`--database is missing for ${missing.join()}`, ...problems] : problems
  const text = `${left.length} transactions are still in doubt${why.map((each) => `; ${each}`).join('')}`
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notProved(unproved: readonly InDoubt[]): Error {
  const text =
    `not rolled back, because they may belong to another deployment: ${unproved.map(({ gid }) => gid).join(', ')}. ` +
    'Check each with fenbu tx show, and then: fenbu tx resolve --roll-back-unknown TRANSACTION'
  return cliError('CLI_TRANSACTIONS_LEFT', text)
}

function notRepaired(broken: readonly InDoubt[]): Error {
  const each = broken.map((found) => `${found.gid}: ${stateOf(found)}. `)
  return cliError('CLI_TRANSACTIONS_LEFT', `${each.join('')}${FORGOTTEN_TO_DO}`)
}

/** In what is no URL, nobody knows where the password stands. */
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
          `--database ${BEFORE_CREDENTIALS.exec(each)![0]}…: write NAME=postgres://HOST/DATABASE, NAME=mysql://HOST/DATABASE or NAME=sqlite:FILE, each name once`,
        )
      const { handle, close } = await openDatabase(normalizeUrl(url))
      databases[name] = handle
      closing.push(close)
    }
    await withLog(flags, (log) => action({ log, databases }))
  } finally {
    await Promise.all(closing.map((close) => close()))
  }
}

/** For the servers of a replicated log to answer. */
const LOG_TIMEOUT_MS = 10_000

async function withLog(flags: Flags, use: (log: Targets['log']) => Promise<void>): Promise<void> {
  const { tlsCa, tlsCert, tlsKey, credentialsFile } = flags
  const log = normalizeUrl(flags.log)
  if (/^(fenbu|zookeeper):/.test(log))
    return withCoordination({ ...flags, coordination: log, timeoutMs: LOG_TIMEOUT_MS }, use)
  if ((tlsCa ?? tlsCert ?? tlsKey ?? credentialsFile) !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--tls-… and --credentials-file are for a log at fenbu:// or zookeeper://; a database takes both in its URL',
    )
  // The driver of PostgreSQL would take any text, and speak to a host of its own choice.
  if (!/^(postgres|postgresql|sqlite):/.test(log))
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--log: write postgres://HOST/DATABASE, sqlite:FILE, fenbu://HOSTS/PATH or zookeeper://HOSTS/PATH',
    )
  if (log.startsWith('sqlite:')) await checkLogFile(log)
  await use(log)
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

/** An application makes its files; a misspelled one must not look like one in which all is well. */
async function checkFile(url: string): Promise<void> {
  const { sqlitePathOf } = await import('../../engines/index.ts')
  const path = sqlitePathOf(url)
  if (!existsSync(path)) throw cliError('CLI_ARGUMENT_INVALID', `there is no file ${path}`)
}

/** Nor must a database that was named for the log, which would know of no decision. An empty file stands for a log that is lost. */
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
      `--log: ${file.path} has the table ${other.name} and no decisions; name the file that connect() has as its log`,
    )
}
