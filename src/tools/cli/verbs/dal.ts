import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import { Command, Option } from 'commander'
import type { ShardedOptions } from '../../../dal/index.ts'
import type { AdoptOptions, AdoptResult, CommandOptions, RebalanceProgress } from '../../../dal/internal.ts'
import { describeError, isFenbuError, shown } from '../../../platform/base/index.ts'
import { cliError } from '../errors.ts'
import { readJsonFile } from '../input/json-file.ts'
import { wholeNumber } from '../input/numbers.ts'
import { print, printJson, printMessage } from '../output/output.ts'
import { showStatusLine } from '../output/progress.ts'

interface Flags {
  readonly config: string
  readonly json?: true
  readonly dryRun?: true
  readonly strict?: true
  readonly abort?: true
  readonly writersStopped?: true
  readonly timeoutMs: number
}

const BAR_WIDTH = 30
const BAR_INTERVAL_MS = 100
const WAIT_INTERVAL_MS = 5_000

const EXAMPLES = `
The configuration is the argument of sharded() or shards(): a JSON file, or a module that exports it as default.
That of shards() needs no client. Only sharded() needs adopt.

Examples:
  fenbu dal explain --config shards.js "db.selectFrom('orders').selectAll().where('user_id', '=', 7)"
  fenbu dal adopt --config shards.js --dry-run         list what an existing database must change to be sharded
  fenbu dal adopt --config shards.js                   rename its tables; stop the application first
  fenbu dal verify --config shards.js                  the exit code is 1 if a row is in the wrong shard
  fenbu dal rebalance --config shards.js --dry-run     list the obstacles, and count the rows that would move
  fenbu dal rebalance --config shards.js               move them; stop the application first
  fenbu dal rebalance --config shards.js --abort       return to the old layout after an interruption
  fenbu dal unguard --config shards.js                 remove the guard once the old processes are gone
  fenbu dal extend --config shards.js                  add the periods of a later to while the application runs`

export function dalCommand(): Command {
  const subcommand = (name: string, description: string): Command =>
    new Command(name)
      .description(description)
      .requiredOption('--config <file>', 'the options of sharded() or shards()')
      .option('--json', 'print JSON')
      .addHelpText('after', EXAMPLES)
  const timeout = (): Option =>
    new Option('--timeout-ms <ms>', 'time limit for each wait for other transactions')
      .argParser(wholeNumber(0, 86_400_000))
      .default(30_000)

  return new Command('dal')
    .description(
      'Show how queries are routed to shards, adopt an existing database, verify shards, and add shards or periods.',
    )
    .addHelpText('after', EXAMPLES)
    .addCommand(
      subcommand('explain', 'Show the route and the SQL of a query without running it.')
        .argument('<query>', 'a Kysely query as JavaScript; it can use db, sql and route')
        .action(explainQuery),
    )
    .addCommand(
      subcommand('adopt', 'Make an existing database the only source of sharded(). Run it again to resume.')
        .option('--dry-run', 'only run the checks and list the new names')
        .addOption(timeout())
        .action(adoptDatabase),
    )
    .addCommand(
      subcommand(
        'verify',
        'Find misplaced rows and leftover guards, and compare the schemas and the broadcast copies. It only reads.',
      )
        .option('--strict', 'also exit with 1 if schemas or broadcast copies differ')
        .action(verifyShards),
    )
    .addCommand(
      subcommand('rebalance', 'Move rows to the shards that the configuration adds. Run it again to resume.')
        .option('--dry-run', 'only run the checks, list the problems and warnings, and count the rows')
        .addOption(
          new Option(
            '--writers-stopped',
            'confirm that no process can write any more, where no guard is possible',
          ).conflicts('abort'),
        )
        .addOption(
          new Option('--abort', 'undo an interrupted rebalance whose cleanup has not begun').conflicts(
            'dryRun',
          ),
        )
        .addOption(timeout())
        .action((flags: Flags) => (flags.abort ? abortMove(flags) : rebalanceShards(flags))),
    )
    .addCommand(
      subcommand('unguard', 'Remove the insert guards of a rebalance. The application may keep running.')
        .addOption(timeout())
        .action(removeGuards),
    )
    .addCommand(
      subcommand('extend', 'Add the periods of a later interval.to while the application runs.')
        .option('--dry-run', 'only run the checks and list the new tables')
        .addOption(timeout())
        .action(extendIntervals),
    )
}

async function explainQuery(code: string, { config, json }: Flags): Promise<void> {
  const { Kysely, sql, sharded, preview, route } = await loadDal()
  const options = (await readConfig(config)) as ShardedOptions
  const dialect = sharded(options)
  // A query that ends in execute() must not run.
  const driver = Object.assign(dialect.createDriver(), {
    init: () => Promise.reject(invalidQuery('it calls execute(); leave that out')),
  })
  const db = new Kysely({ dialect: Object.assign(dialect, { createDriver: () => driver }) })
  let query: Parameters<typeof preview>[0]
  try {
    const built = await new Function('db', 'sql', 'route', `return (${code}\n)`)(db, sql, route)
    query = built.compile(db)
  } catch (error) {
    throw isFenbuError(error) ? error : invalidQuery(describeError(error))
  }
  const plan = await preview(query, (warning) => printMessage(`warning: ${warning}`))
  // On stderr, so that programs which read the output are not affected.
  printMessage(
    `note: the route depends on the order of sources (${Object.keys(options.sources).join(', ')}), which must be that of the application; fenbu dal verify compares it with the recorded order`,
  )

  const show = (parameters: readonly unknown[]): string => inspect(parameters, { breakLength: Infinity })
  if (json)
    return printJson(
      JSON.parse(JSON.stringify(plan, (_, each) => (typeof each === 'bigint' ? String(each) : each))),
    )
  print(
    `route: ${plan.route}`,
    ...plan.statements.flatMap(({ source, tables, sql: text, parameters }) => [
      `${source}: ${tables.join(', ')}`,
      `  ${text}`,
      ...(parameters.length > 0 ? [`  parameters: ${show(parameters)}`] : []),
    ]),
    ...(plan.merge.length > 0 ? [`merge: ${plan.merge.join(', ')}`] : []),
  )
}

async function adoptDatabase(flags: Flags): Promise<void> {
  const { config, json, dryRun } = flags
  const { adopt } = await import('../../../dal/internal.ts')
  const options = await readConfig(config)
  const result = await withFindings(flags, (reporting) =>
    adopt(options, { ...reporting, onNote: (note) => printMessage(`note: ${note}`) }),
  )

  if (json) return printJson(result)
  if (!result.hasChanged) return void print('The database already has this layout.')
  print(
    ...result.tables.flatMap(adoptedLines),
    dryRun
      ? 'The database can be adopted. Nothing was changed.'
      : 'The layout is recorded. Start the application with this configuration, or add sources with fenbu dal rebalance.',
  )
}

function adoptedLines({ name, actualTables, renamed }: AdoptResult['tables'][number]): string[] {
  const names = actualTables.join(', ')
  return [
    names === name ? `${name} keeps its name` : `${name} -> ${names}`,
    ...renamed.map(({ from, to }) => `  ${from} -> ${to}`),
  ]
}

async function verifyShards({ config, json, strict }: Flags): Promise<void> {
  const { verify } = await import('../../../dal/internal.ts')
  const show = progressBar()
  const differences: string[] = []
  const tables = await verify(
    await readConfig(config),
    (done, total) => show({ phase: 'verify', done, total }),
    (difference) => {
      differences.push(difference)
      if (!json) print(`warning: ${difference}`)
    },
    // On stderr, so that programs which read the output are not affected.
    (warning) => printMessage(`warning: ${warning}`),
  ).finally(() => showStatusLine(''))
  if (json) printJson({ tables, differences })
  else
    print(
      ...tables.flatMap(({ name, rows, misplacedRows, examples }) => [
        `${name}: ${rows} rows, ${misplacedRows} misplaced`,
        ...examples.map(
          ({ key, foundIn, belongsIn }) =>
            `  the key ${shown(key)} in ${foundIn} ${belongsIn === null ? 'has no shard' : `belongs in ${belongsIn}`}`,
        ),
      ]),
    )
  const count = tables.reduce((sum, { misplacedRows }) => sum + misplacedRows, 0)
  if (count > 0) throw cliError('CLI_ROWS_MISPLACED', `${count} rows are not in the shard of their key`)

  const summary = 'the schemas or the broadcast copies differ as listed above'
  if (strict && differences.length > 0) throw cliError('CLI_SHARDS_DIFFER', summary)
  if (!json) print(`Every row is in the shard of its key${differences.length > 0 ? `, but ${summary}` : ''}.`)
}

async function rebalanceShards(flags: Flags): Promise<void> {
  const { config, json, dryRun, writersStopped = false } = flags
  const { rebalance } = await import('../../../dal/internal.ts')
  const options = await readConfig(config)
  const notes: string[] = []
  const onNote = (note: string): unknown => (json ? notes.push(note) : print(`note: ${note}`))
  const result = await withFindings(flags, (reporting) =>
    rebalance(options, { ...reporting, writersStopped, onNote }),
  )

  if (json) return printJson({ ...result, notes })
  if (!result.hasChanged) return void print('The databases already have this layout.')
  print(
    ...result.tables.flatMap(({ name, rows, newShards }) =>
      newShards.length > 0 ? [`${name}: ${rows} rows to ${newShards.join(', ')}`] : [],
    ),
    dryRun
      ? 'Nothing was changed.'
      : 'Counts and checksums match. Start the application with this configuration.',
  )
}

async function abortMove({ config, json, timeoutMs }: Flags): Promise<void> {
  const { abortRebalance } = await import('../../../dal/internal.ts')
  const result = await abortRebalance(await readConfig(config), { timeoutMs, onWait: waitMessages() })
  if (json) return printJson(result)
  print(
    ...result.skippedSources.map((name) => `${name} is not configured, so it may still hold copies.`),
    result.hasChanged
      ? 'The rebalance was undone. Start the application with the old configuration.'
      : 'No rebalance is in progress.',
  )
}

async function removeGuards({ config, json, timeoutMs }: Flags): Promise<void> {
  const { unguard } = await import('../../../dal/internal.ts')
  const tables = await unguard(await readConfig(config), { timeoutMs, onWait: waitMessages() })
  if (json) return printJson({ hasChanged: tables.length > 0, tables })
  print(tables.length > 0 ? `The guard was removed from ${tables.join(', ')}.` : 'No table has a guard.')
}

async function extendIntervals(flags: Flags): Promise<void> {
  const { config, json, dryRun } = flags
  const { extend } = await import('../../../dal/internal.ts')
  const options = await readConfig(config)
  const result = await withFindings(flags, (reporting) =>
    extend(options, { ...reporting, onProgress: progressBar('tables') }),
  )

  if (json) return printJson(result)
  if (!result.hasChanged)
    return void print('The databases already have these periods. To add some, give an interval a later to.')
  print(
    ...result.tables.map(
      ({ name, to, newShards }) => `${name} until ${to}: ${newShards.join(', ') || 'no new table'}`,
    ),
    dryRun
      ? 'Nothing was changed.'
      : 'The periods are recorded. Running processes adopt them within a second.',
  )
}

/** Runs a command that changes the layout, and prints its progress, problems and warnings. With `--json`, the result has the last two. */
async function withFindings<Result extends object>(
  { json, dryRun, timeoutMs }: Flags,
  run: (options: AdoptOptions) => Promise<Result>,
): Promise<Result & { problems: string[]; warnings: string[] }> {
  const problems: string[] = []
  const warnings: string[] = []
  try {
    const result = await run({
      dryRun: dryRun === true,
      onProblem: (problem) => (json ? problems.push(problem) : printMessage(`problem: ${problem}`)),
      onWarning: (warning) => (json ? warnings.push(warning) : print(`warning: ${warning}`)),
      onProgress: progressBar(),
      onWait: waitMessages(),
      timeoutMs,
    })
    return { ...result, problems, warnings }
  } catch (error) {
    if (problems.length > 0) printJson({ hasChanged: false, tables: [], problems, warnings })
    throw error
  } finally {
    showStatusLine('')
  }
}

function waitMessages(): (obstacle: string) => void {
  let shownAtMs = -Infinity
  return (obstacle) => {
    if (performance.now() - shownAtMs < WAIT_INTERVAL_MS) return
    shownAtMs = performance.now()
    printMessage(`waiting: ${obstacle}`)
  }
}

/** A bar on a terminal; elsewhere a line for each tenth of a phase. */
function progressBar(
  unit = 'rows',
): (progress: Omit<RebalanceProgress, 'phase'> & { readonly phase: string }) => void {
  let [shownAtMs, shownStep] = [-Infinity, '']
  return ({ phase, done, total }) => {
    const share = total === 0 ? 1 : Math.min(done / total, 1)
    const step = `${phase} ${Math.floor(share * 10)}`
    const { isTTY } = process.stderr
    if (step === shownStep && !(isTTY && performance.now() - shownAtMs >= BAR_INTERVAL_MS)) return
    shownAtMs = performance.now()
    shownStep = step
    const line = `${phase.padEnd(6)} [${'#'.repeat(Math.floor(share * BAR_WIDTH)).padEnd(BAR_WIDTH, '.')}] ${done}/${total} ${unit}`
    if (isTTY) showStatusLine(line)
    else printMessage(line)
  }
}

async function loadDal() {
  try {
    const { loadKysely, loadPreview } = await import('../../../dal/internal.ts')
    const { Kysely, sql } = await loadKysely()
    return { ...(await import('../../../dal/index.ts')), Kysely, sql, preview: await loadPreview() }
  } catch (cause) {
    if ((cause as { readonly code?: unknown }).code !== 'ERR_MODULE_NOT_FOUND') throw cause
    const { engineError } = await import('../../../platform/engines/index.ts')
    throw engineError(
      'ENGINE_DRIVER_MISSING',
      'fenbu dal explain needs the package "kysely" (npm i kysely)',
      {
        cause,
      },
    )
  }
}

async function readConfig(file: string): Promise<CommandOptions> {
  const config = /\.jsonc?$/i.test(file)
    ? await readJsonFile('--config', file)
    : await import(pathToFileURL(resolve(file)).href).then(
        (module) => module.default,
        (cause: unknown) => {
          throw cliError('CLI_ARGUMENT_INVALID', `--config ${file} cannot be read: ${describeError(cause)}`)
        },
      )
  if (config?.sources) return config
  throw cliError(
    'CLI_ARGUMENT_INVALID',
    `--config ${file} has no sources; write export default { sources, tables }`,
  )
}

function invalidQuery(reason: string): Error {
  return cliError(
    'CLI_ARGUMENT_INVALID',
    `the query is no Kysely query, such as db.selectFrom('orders').selectAll(): ${reason}`,
  )
}
