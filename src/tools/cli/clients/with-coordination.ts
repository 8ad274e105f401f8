import type { Command } from 'commander'
import type { CoordinationClient } from '../../../coordination/shared.ts'
import { cliError } from '../errors.ts'
import { wholeNumber } from '../input/numbers.ts'
import { readFlagFile, readTls, type TlsFlags, withTlsFlags } from '../input/tls.ts'
import { type UrlFlag, withUrlFlag } from '../input/url-flag.ts'

export interface AccessFlags extends TlsFlags {
  readonly credentialsFile?: string
}

export interface CoordinationFlags extends AccessFlags {
  readonly url?: string
  readonly timeoutMs: number
}

/**
 * Fallback for `--credentials-file`. Credentials are never an argument, because all local users can see a command line.
 */
const CREDENTIALS_VARIABLE = 'FENBU_CREDENTIALS'

/** Adds the options of commands that use coordination servers. `about` is the help text of `--url`. */
export function withCoordinationFlags(
  verb: Command,
  about = 'servers that store the znodes, such as fenbu://localhost or zookeeper://zk1,zk2/shop',
  { isRegistry = false }: Pick<UrlFlag, 'isRegistry'> = {},
): Command {
  withUrlFlag(verb, { about, isRegistry, isOptional: true }).option(
    '--timeout-ms <ms>',
    'timeout for the servers',
    wholeNumber(1, 600_000),
    5_000,
  )
  return withAccessFlags(verb)
}

/** Adds the options for credentials and TLS. */
export function withAccessFlags(verb: Command): Command {
  return withTlsFlags(withCredentialsFileFlag(verb), 'verifies the servers and enables TLS')
}

export function withCredentialsFileFlag(verb: Command): Command {
  return verb.option(
    '--credentials-file <file>',
    `file with user:password (default: the ${CREDENTIALS_VARIABLE} variable)`,
  )
}

/** The `user:password` of the flag or the variable. */
export function readDigest({ credentialsFile: file }: AccessFlags): string | undefined {
  if (file === undefined) return process.env[CREDENTIALS_VARIABLE]
  const { name, text } = readFlagFile('--credentials-file', file)
  const digest = text.trim()
  if (digest === '') throw cliError('CLI_ARGUMENT_INVALID', `${name} is empty; write user:password into it`)
  return digest
}

/** Opens a coordination client for one command. */
export async function withCoordination(
  flags: CoordinationFlags,
  use: (client: CoordinationClient) => Promise<void>,
): Promise<void> {
  const { openCoordinationEngine } = await import('../../../coordination/shared.ts')
  const { url, timeoutMs } = flags
  if (url === undefined)
    throw cliError('CLI_ARGUMENT_INVALID', '--url is missing; pass a URL such as fenbu://localhost')
  const tls = readTls(flags)
  const secret = readDigest(flags)
  const engine = await openCoordinationEngine(url, {
    callTimeoutMs: timeoutMs,
    ...(secret && { credentials: [{ scheme: 'digest', secret }] }),
    ...(tls && { tls }),
  })
  try {
    await engine.ready({ timeoutMs })
    await use(engine.client)
  } finally {
    await engine.close()
  }
}
