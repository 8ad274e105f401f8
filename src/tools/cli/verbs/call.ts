import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { Command } from 'commander'
import { isFenbuError, parseExactJson } from '../../../platform/base/index.ts'
import { tooLarge } from '../../../platform/config/index.ts'
import { decodeStream } from '../../../platform/config/shared.ts'
import type { Registry } from '../../../registry/index.ts'
import { readable } from '../../inspect/internal.ts'
import { createCaller } from '../../inspect/services/index.ts'
import { withRegistry, withRegistryFlags } from '../clients/with-registry.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { type ProviderFlags, readProviderCredentials, withProviderFlags } from '../input/provider-flags.ts'
import { readTls, type TlsFlags } from '../input/tls.ts'
import { printText } from '../output/output.ts'

/** Limit on a line of `--input`. */
const LINE_BYTES_MAX = 32 * 2 ** 20

interface CallFlags extends TlsFlags, ProviderFlags {
  readonly url: string
  readonly group?: string
  readonly range?: string
  readonly timeoutMs: number
  readonly idempotent?: true
  readonly idempotencyKey?: string
  readonly signature?: string
  readonly classes?: string
  readonly input?: true
}

const EXAMPLES = `
Examples:
  fenbu call order buy '"HHKB键盘"' 2 --url fenbu://localhost
  fenbu call stock get '{"sku":"A-1"}' --url zookeeper://zk1:2181/shop --timeout-ms 3000
  fenbu call order find '"17"' --url static:order=127.0.0.1:7001
  fenbu call order import --input --url fenbu://localhost < orders.jsonl
  fenbu call demo.Greeter add 2 9007199254740993 --dubbo --signature 'long add(int, long)' --url zookeeper://zk1

Arguments are JSON, so a string needs two pairs of quotes: '"like this"'. An integer that a JavaScript
number would round is passed as a bigint. The result is printed as JSON.
A stream is printed one message per line until it ends or Ctrl-C cancels it. Bigints and NaN are printed as
strings, bytes as base64, a Map as an array of pairs, a Set as an array, and a missing result as undefined.

fenbu describe <service> lists the methods. Provider rules (fenbu rules set) apply to this command; consumer
rules do not.`

export function callCommand(): Command {
  const verb = new Command('call')
    .description('Call a method of a service.')
    .argument('<service>', 'service name')
    .argument('<method>', 'method name')
    .argument('[args...]', 'arguments, each a JSON value')
    .option('--group <group>', 'service group (default: default)')
    .option('--range <range>', 'version range, such as ^1.2 (default: the lowest major version)')
    .option('--timeout-ms <ms>', 'deadline of the call, including retries', wholeNumber(1, 86_400_000), 5_000)
    .option('--input', 'send standard input, one JSON value per line, as a stream after the arguments')
    .option('--idempotent', 'treat the method as idempotent, so that the call may be retried')
    .option('--idempotency-key <key>', 'idempotency key, for methods that deduplicate calls')
    .option('--dubbo', 'call a Dubbo provider; --range is then its exact version')
    .option('--signature <signature>', 'with --dubbo, the Java method, such as "long add(int, long)"')
    .option('--classes <json>', 'with --dubbo, field types by class, such as {"demo.Role":"enum"}')
  return withRegistryFlags(withProviderFlags(verb)).addHelpText('after', EXAMPLES).action(call)
}

async function call(
  service: string,
  method: string,
  texts: readonly string[],
  flags: CallFlags,
): Promise<void> {
  const args = [...texts.map(parseArgument), ...(flags.input ? [inputLines()] : [])]
  const interrupt = new AbortController()
  const stop = (): void =>
    interrupt.abort(cliError('CLI_INTERRUPTED', `${service}.${method} was interrupted`))
  const { group, range, timeoutMs, idempotent = false, idempotencyKey } = flags
  const tls = readTls(flags)
  const { dubbo, signature } = flags
  if (dubbo && flags.tlsProviders)
    throw cliError('CLI_ARGUMENT_INVALID', '--dubbo does not support --tls-providers')
  if (!dubbo && (signature ?? flags.classes) !== undefined)
    throw cliError('CLI_ARGUMENT_INVALID', '--signature and --classes need --dubbo')
  const credentials = await readProviderCredentials(flags)
  const classes = parseClasses(flags.classes ?? '{}')
  const interfaces = signature === undefined ? {} : { [service]: { [method]: signature } }
  const invoke = async (registry: Registry): Promise<void> => {
    const client = await createCaller(registry, {
      timeoutMs,
      tls: flags.tlsProviders && (tls ?? {}),
      credentials,
      dubbo: dubbo && { interfaces, classes },
    })
    try {
      const answer = client.invoke(service, method, args, {
        idempotent,
        signal: interrupt.signal,
        ...(group !== undefined && { group }),
        ...(idempotencyKey !== undefined && { idempotencyKey }),
        ...(range !== undefined && { version: range }),
      })
      process.once('SIGINT', stop)
      await print(answer, () => process.off('SIGINT', stop))
    } finally {
      process.off('SIGINT', stop)
      await client.close()
    }
  }
  await withRegistry(flags.url, timeoutMs, flags, invoke, dubbo)
}

/** Prints a single result as indented JSON, or a stream as one message per line. */
async function print(answer: Promise<unknown> & AsyncIterable<unknown>, streams: () => void): Promise<void> {
  let result: unknown
  try {
    result = await answer
  } catch (error) {
    if (!isFenbuError(error, 'RPC_IS_A_STREAM')) throw error
    streams()
    await printStream(answer)
    return
  }
  await write(JSON.stringify(result, readable, 2))
}

/** Prints a stream until it ends or Ctrl-C cancels it. */
async function printStream(stream: AsyncIterable<unknown>): Promise<void> {
  const messages = stream[Symbol.asyncIterator]()
  const leave = (): void => void messages.return?.()
  process.once('SIGINT', leave)
  try {
    for (;;) {
      const { done, value } = await messages.next()
      if (done === true) return
      if (!(await write(JSON.stringify(value, readable)))) {
        await messages.return?.()
        return
      }
    }
  } finally {
    process.off('SIGINT', leave)
  }
}

/** Returns false once the reader of stdout has exited. */
async function write(text: string | undefined): Promise<boolean> {
  try {
    if (!printText(text ?? 'undefined')) await once(process.stdout, 'drain')
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error
    return false
  }
}

/** Yields the JSON values on standard input, at the pace of the provider. */
async function* inputLines(): AsyncGenerator<unknown, void> {
  let number = 0
  const input = Readable.from(inputText(), { highWaterMark: 1 })
  for await (const line of createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY })) {
    number++
    if (line.trim() !== '') yield parseLine(line, number)
  }
}

/** Throws `CLI_INPUT_INVALID`, also at too long a line. The input may be endless, but each line is held in memory. */
async function* inputText(): AsyncGenerator<string, void> {
  let lineBytes = 0
  try {
    for await (const part of decodeStream(process.stdin)) {
      const lastBreak = Math.max(part.lastIndexOf('\n'), part.lastIndexOf('\r'))
      lineBytes = (lastBreak === -1 ? lineBytes : 0) + Buffer.byteLength(part.slice(lastBreak + 1))
      if (lineBytes > LINE_BYTES_MAX) throw tooLarge('a line', LINE_BYTES_MAX)
      yield part
    }
  } catch (error) {
    throw cliError('CLI_INPUT_INVALID', `standard input cannot be read: ${(error as Error).message}`)
  }
}

function parseLine(line: string, number: number): unknown {
  try {
    return parseExactJson(line, 'exact')
  } catch (cause) {
    throw cliError(
      'CLI_INPUT_INVALID',
      `line ${number} of standard input is not JSON: ${line.slice(0, 100)}`,
      { cause },
    )
  }
}

function parseArgument(text: string, at: number): unknown {
  try {
    return parseExactJson(text, 'exact')
  } catch (cause) {
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `argument ${at + 1} is not JSON: ${text}; to pass a string, write '${JSON.stringify(text)}'`,
      { cause },
    )
  }
}

/** The Dubbo client validates the contents. */
function parseClasses(text: string): Record<string, 'enum' | Record<string, string>> {
  try {
    return JSON.parse(text)
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `--classes is not JSON: ${text}`, { cause })
  }
}
