import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { Command } from 'commander'
import { isFenbuError } from '../../base/index.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../numbers.ts'
import { printText } from '../output.ts'
import { readTls, type TlsFlags, withTlsFlags } from '../tls.ts'
import { withRegistry } from '../with-registry.ts'

interface CallFlags extends TlsFlags {
  readonly registry: string
  readonly group?: string
  readonly range?: string
  readonly timeoutMs: number
  readonly idempotent?: true
  readonly idempotencyKey?: string
  readonly input?: true
  readonly tlsProviders?: true
}

const EXAMPLES = `
Examples:
  fenbu call order buy '"HHKB键盘"' 2 --registry fenbu://localhost
  fenbu call stock look '{"sku":"A-1"}' --registry zookeeper://zk1:2181/shop --timeout-ms 3000
  fenbu call order find '"17"' --registry static:order=127.0.0.1:7001
  fenbu call order import --input --registry fenbu://localhost < orders.jsonl

Arguments are JSON, so that a text is quoted twice: '"like this"'. The result is printed as JSON; of a stream
each message on a line of its own, until it ends or Ctrl-C, which the provider is told. What JSON does not have is
written as a text (bigints, NaN; bytes as base64), a Map as a list of pairs, a Set as a list, and no value as undefined.
What methods there are says fenbu describe <service>. Rules for consumers (fenbu rules set) do not govern this command,
those for providers do.`

export function callCommand(): Command {
  const verb = new Command('call')
    .description('Call a method of a service by its name.')
    .argument('<service>', 'name of the service')
    .argument('<method>', 'name of the method')
    .argument('[args...]', 'arguments, each one JSON')
    .requiredOption('--registry <url>', 'where the instances are found, such as fenbu://localhost')
    .option('--group <group>', 'group of the instances (default: default)')
    .option('--range <range>', 'versions of the service, such as ^1.2 (default: all)')
    .option(
      '--timeout-ms <ms>',
      'time for the call, all attempts together',
      wholeNumber(1, 86_400_000),
      5_000,
    )
    .option('--input', 'send the lines of standard input, each one JSON, as a stream behind the arguments')
    .option('--idempotent', 'the method may run twice without harm: retry it')
    .option('--idempotency-key <key>', 'names this piece of work, for methods that do each one once')
    .option('--tls-providers', 'the providers speak TLS too, with the same files')
  return withTlsFlags(verb, 'authority that signed the certificate of the registry; makes the connection TLS')
    .addHelpText('after', EXAMPLES)
    .action(call)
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
  const { createRpcClient } = await import('../../rpc/index.ts')
  const { group, range, timeoutMs, idempotent = false, idempotencyKey } = flags
  const tls = readTls(flags)
  await withRegistry(flags.registry, timeoutMs, tls, async (registry) => {
    const client = createRpcClient({ registry, timeoutMs, ...(flags.tlsProviders && { tls: tls ?? {} }) })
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
  })
}

/** One result over several lines, or each message of a stream on a line of its own. */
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

/** Until it ends, or until Ctrl-C, which is an orderly end here and there. */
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

/** False once nobody reads the output any more. */
async function write(text: string | undefined): Promise<boolean> {
  try {
    if (!printText(text ?? 'undefined')) await once(process.stdout, 'drain')
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error
    return false
  }
}

/** What the lines of standard input say, read as fast as the provider takes it. */
async function* inputLines(): AsyncGenerator<unknown, void> {
  let number = 0
  for await (const line of createInterface({ input: process.stdin, crlfDelay: Number.POSITIVE_INFINITY })) {
    number++
    if (line.trim() !== '') yield parseLine(line, number)
  }
}

function parseLine(line: string, number: number): unknown {
  try {
    return JSON.parse(line)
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
    return JSON.parse(text)
  } catch (cause) {
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `argument ${at + 1} is not JSON: ${text}; if it is a text, write '${JSON.stringify(text)}'`,
      { cause },
    )
  }
}

/** What MessagePack carries and JSON would refuse, or leave out without a word. */
function readable(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value)))
    return String(value)
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (value instanceof Map || value instanceof Set) return [...value]
  return value
}
