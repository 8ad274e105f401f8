import { parseArgs } from 'node:util'
import { errorMessage } from './base/error-message.ts'
import { escapeControls } from './cli/terminal.ts'
import { readAcceptedList } from './run/accepted-list.ts'
import { checkRun, hasPassed } from './run/audit-checks.ts'
import { waitForUnfinished } from './run/completion.ts'
import { readEngines } from './run/engines.ts'
import { isAlive, listRuns, RunFolder, type RunRecord } from './run/run-folder.ts'
import type { Snapshot } from './stores/snapshot.ts'
import { Stores } from './stores/stores.ts'

const HELP = `Audits a run of the shop: checks its databases against each other and against the client's list of accepted orders.

  npm run shop:audit -- --json

Options
  --run NAME      the run (default: the latest one)
  --engines URL   the URLs of its databases, if they have moved
  --json          one line of JSON on standard output; findings go to standard error
  --help          show this help

Exit code: 0 passed, 1 failed, 2 invalid command line.
`

process.exitCode = await main()

async function main(): Promise<number> {
  const options = readOptions()
  if (typeof options === 'number') return options
  try {
    return await audit(options)
  } catch (error) {
    process.stderr.write(`${escapeControls(errorMessage(error))}\n`)
    return 1
  }
}

interface AuditOptions {
  readonly run?: string | undefined
  readonly engines?: string | undefined
  readonly json?: boolean | undefined
}

function readOptions(): AuditOptions | number {
  try {
    const text = { type: 'string' } as const
    const flag = { type: 'boolean' } as const
    const { values } = parseArgs({ options: { run: text, engines: text, json: flag, help: flag } })
    if (values.engines !== undefined) readEngines(values.engines)
    if (!values.help) return values
    process.stdout.write(HELP)
    return 0
  } catch (error) {
    process.stderr.write(
      `${error instanceof Error ? error.message : error}\nAll options: npm run shop:audit -- --help\n`,
    )
    return 2
  }
}

async function audit(options: AuditOptions): Promise<number> {
  const record = await findRun(options.run)
  const accepted = await readAcceptedList(new RunFolder(record.run).accepted)
  const { result, problems } = checkRun(accepted, await readSnapshot(record, options.engines))
  const right = hasPassed(result)
  for (const problem of problems) process.stderr.write(`${escapeControls(problem)}\n`)
  if (options.json) process.stdout.write(`${JSON.stringify(result)}\n`)
  else
    process.stdout.write(
      `Run ${record.run}: ${right ? 'audit passed' : 'AUDIT FAILED'}\n` +
        Object.entries(result)
          .map(([name, value]) => `  ${name.padEnd(24)} ${value}\n`)
          .join(''),
    )
  return right ? 0 : 1
}

async function findRun(name: string | undefined): Promise<RunRecord> {
  const runs = await listRuns()
  const record = name === undefined ? runs[0] : runs.find(({ run }) => run === name)
  if (record) return record
  const known = runs.map(({ run }) => run).join(', ') || 'none'
  throw new Error(
    `there is no ${name === undefined ? 'run' : `run ${JSON.stringify(name)}`} in .fenbu/shop (known: ${known}); ` +
      'create one with npm start -- --orders 200 --exit',
  )
}

async function readSnapshot(record: RunRecord, engines: string | undefined): Promise<Snapshot> {
  const named = engines === undefined ? undefined : readEngines(engines)
  const stores = await Stores.open({ ...record.databases, ...named?.databases }, record.run)
  try {
    // A running shop may still have deliveries in flight.
    if (isAlive(record.pid)) await waitForUnfinished(stores)
    return await stores.snapshot()
  } finally {
    await stores.close()
  }
}
