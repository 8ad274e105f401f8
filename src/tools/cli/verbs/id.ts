import { Command, InvalidArgumentError, Option } from 'commander'
import type { IdForm, SnowflakeLayout } from '../../../id/index.ts'
import { isDatabaseServer, withDatabaseTls } from '../clients/database-tls.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { withUrlFlag } from '../input/url-flag.ts'
import { print, printJson } from '../output/output.ts'

interface LayoutFlags {
  readonly layout?: Partial<SnowflakeLayout>
}

interface NextFlags extends TlsFlags, LayoutFlags {
  readonly scheme: string
  readonly name: string
  readonly url?: string
  readonly form: IdForm
  readonly count: number
  readonly timeoutMs: number
}

const WITHOUT_ENGINE = ['uuidv7', 'uuidv4', 'objectid']
const WITH_ENGINE = ['snowflake', 'segment', 'strict']
/** Options of numeric ids. Giving one without `--scheme` is a mistake, because the default scheme is a UUID. */
const NUMERIC_OPTIONS = ['url', 'name', 'form', 'layout']

const EXAMPLES = `
Examples:
  fenbu id next                                            generate a time-ordered UUID (version 7)
  fenbu id next --scheme snowflake --url fenbu://localhost --count 3
  fenbu id inspect 0198b2f4-6f5e-7c3a-9d41-2b7f0e6a91c5    show the type and timestamp of an id`

export function idCommand(): Command {
  return new Command('id')
    .description('Generate unique ids, or decode one.')
    .addHelpText('after', EXAMPLES)
    .addCommand(nextCommand())
    .addCommand(inspectCommand())
}

function nextCommand(): Command {
  const verb = new Command('next')
    .description('Generate ids, one per line.')
    .addOption(
      new Option('--scheme <scheme>', 'id scheme')
        .choices([...WITHOUT_ENGINE, ...WITH_ENGINE])
        .default('uuidv7'),
    )
    .option('--name <name>', 'name of the id sequence', 'default')
    .addOption(
      new Option('--form <form>', 'encoding of numeric ids')
        .choices(['decimal', 'base32', 'base62'])
        .default('decimal'),
    )
    .addOption(layoutOption())
    .option('--count <n>', 'number of ids', wholeNumber(1, 1_000_000), 1)
    .option('--timeout-ms <ms>', 'timeout for the engine', wholeNumber(1, 600_000), 5_000)
  const about = `engine that allocates worker ids or ranges; required for ${WITH_ENGINE.join(', ')}`
  withUrlFlag(verb, { about, isOptional: true })
  return withTlsFlags(verb, 'verifies the engine').action(printNext)
}

async function printNext(flags: NextFlags, command: Command): Promise<void> {
  const { scheme, count, url: engine } = flags
  const isGiven = (name: string): boolean => command.getOptionValueSource(name) === 'cli'
  const unused = isGiven('scheme') ? undefined : NUMERIC_OPTIONS.find(isGiven)
  if (unused !== undefined)
    throw cliError('CLI_ARGUMENT_INVALID', `--${unused} needs --scheme with one of ${WITH_ENGINE.join(', ')}`)
  const { objectId, uuidV4, uuidV7 } = await import('../../../id/index.ts')
  const local = { uuidv7: uuidV7, uuidv4: uuidV4, objectid: objectId }[scheme]
  if (local) {
    for (let made = 0; made < count; made++) print(`${local()}`)
    return
  }
  if (engine === undefined)
    throw cliError('CLI_ARGUMENT_INVALID', `--scheme ${scheme} needs --url, such as fenbu://localhost`)
  if (/^\s*(?:fenbu|zookeeper):/i.test(engine)) await checkReachable(flags, engine)
  await printShared(flags, engine)
}

/** These sources keep reconnecting, and the timeout of a generator would not say why they cannot connect. */
async function checkReachable(flags: NextFlags, url: string): Promise<void> {
  const { openCoordinationEngine } = await import('../../../coordination/shared.ts')
  const tls = readTls(flags)
  const engine = await openCoordinationEngine(url, tls && { tls })
  await engine.ready({ timeoutMs: flags.timeoutMs }).finally(() => engine.close())
}

async function printShared(flags: NextFlags, engine: string): Promise<void> {
  const { scheme, name, form, count, timeoutMs, layout = {} } = flags
  const { connect } = await import('../../../id/index.ts')
  const tls = readTls(flags)

  const sources = isDatabaseServer(engine)
    ? connect(withDatabaseTls(engine, flags), { timeoutMs })
    : connect(engine, { timeoutMs, ...(tls && { tls }) })
  try {
    const ids =
      scheme === 'snowflake'
        ? await sources.snowflakes(name, { form, layout })
        : scheme === 'segment'
          ? sources.segment(name, { form, stepMin: count })
          : sources.strict(name, { form })
    for (let made = 0; made < count; made++) print(`${await ids.take({ timeoutMs })}`)
  } finally {
    await sources.close()
  }
}

function inspectCommand(): Command {
  return new Command('inspect')
    .description('Decode an id, and print its type, timestamp and other fields as JSON.')
    .argument('<id>', 'a UUID, an ObjectId, or a snowflake')
    .addOption(layoutOption())
    .action(async (text: string, { layout }: LayoutFlags) => {
      const { inspectId } = await import('../../../id/index.ts')
      const found = inspectId(text, layout)
      const time = found.timeMs === undefined ? {} : { time: new Date(found.timeMs).toISOString() }
      printJson({ ...found, ...time }, 0)
    })
}

function layoutOption(): Option {
  const about =
    'snowflake layout: bits of time/worker/sequence, optionally followed by /epoch and /unit in ms (default: 41/10/12)'
  return new Option('--layout <layout>', about).argParser((text) => {
    if (!/^\d+(\/\d+){2,4}$/.test(text)) throw new InvalidArgumentError('Expected a layout such as 41/6/6.')
    const [timeBits, workerBits, sequenceBits, epochMs, unitMs] = text.split('/').map(Number)
    return { timeBits, workerBits, sequenceBits, epochMs, unitMs }
  })
}
