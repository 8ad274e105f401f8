import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { cliError } from './errors.ts'
import { withHome } from './paths.ts'

/** Paths of the key and certificate files given on the command line. */
export interface TlsFlags {
  readonly tlsCa?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
}

/** Adds `--tls-ca`, `--tls-cert` and `--tls-key` to a command. `caMeaning` describes the use of the CA certificate. */
export function withTlsFlags(verb: Command, caMeaning: string): Command {
  return verb
    .option('--tls-ca <file>', `CA certificate (PEM); ${caMeaning}`)
    .option('--tls-cert <file>', 'certificate to present to peers (PEM)')
    .option('--tls-key <file>', 'private key for --tls-cert (PEM)')
}

/** Reads the files, or returns undefined if no flag was given. Throws `CLI_ARGUMENT_INVALID`. */
export function readTls(flags: TlsFlags): Partial<Record<'ca' | 'cert' | 'key', string>> | undefined {
  const ca = readPem('--tls-ca', flags.tlsCa)
  const cert = readPem('--tls-cert', flags.tlsCert)
  const key = readPem('--tls-key', flags.tlsKey)
  if (ca === undefined && cert === undefined && key === undefined) return undefined
  if ((cert === undefined) !== (key === undefined))
    throw cliError('CLI_ARGUMENT_INVALID', '--tls-cert and --tls-key must be given together')
  return {
    ...(ca !== undefined && { ca }),
    ...(cert !== undefined && { cert }),
    ...(key !== undefined && { key }),
  }
}

/** Throws `CLI_ARGUMENT_INVALID`. */
export function readPem(flag: string, file: string | undefined): string | undefined {
  if (file === undefined) return undefined
  try {
    return readFileSync(withHome(file), 'utf8')
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `${flag} ${file} cannot be read`, { cause })
  }
}
