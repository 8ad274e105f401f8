import type { Command } from 'commander'
import type { CoordinationClient } from '../engines/index.ts'
import { cliError } from './errors.ts'
import { wholeNumber } from './numbers.ts'
import { readSecret } from './secret.ts'
import { readTls, type TlsFlags, withTlsFlags } from './tls.ts'

export interface AccessFlags extends TlsFlags {
  readonly credentialsFile?: string
}

export interface CoordinationFlags extends AccessFlags {
  readonly coordination?: string
  readonly timeoutMs: number
}

/** Where credentials are looked for that no option names: a command line is seen by everybody on the machine. */
const CREDENTIALS_VARIABLE = 'FENBU_CREDENTIALS'

/** Adds what every verb takes that talks to a coordinator; `meaning` says what is kept there. */
export function withCoordinationFlags(verb: Command, meaning: string): Command {
  verb
    .option('--coordination <url>', `where ${meaning}, such as fenbu://localhost or zookeeper://zk1,zk2/shop`)
    .option('--timeout-ms <ms>', 'time for the servers to answer', wholeNumber(1, 600_000), 5_000)
  return withAccessFlags(verb)
}

/** Adds what a coordinator may ask of its clients. */
export function withAccessFlags(verb: Command): Command {
  verb.option('--credentials-file <file>', `user:password (default: what ${CREDENTIALS_VARIABLE} holds)`)
  return withTlsFlags(verb, 'authority that signed the certificate of the servers; makes the connection TLS')
}

/** Opens a coordination client for one command. */
export async function withCoordination(
  flags: CoordinationFlags,
  use: (client: CoordinationClient) => Promise<void>,
): Promise<void> {
  const { openCoordinationEngine } = await import('../engines/index.ts')
  const { coordination, credentialsFile: file, timeoutMs } = flags
  if (coordination === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      'on which servers? Add --coordination URL, such as fenbu://localhost',
    )
  const tls = readTls(flags)
  const secret =
    file === undefined ? process.env[CREDENTIALS_VARIABLE] : readSecret('--credentials-file', file)
  const engine = await openCoordinationEngine(coordination, {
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
