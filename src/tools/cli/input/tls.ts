import type { Command } from 'commander'
import { readKeyFile } from '../../../platform/config/shared.ts'
import { checkKeyMaterial, checkValidity } from '../../../platform/host/index.ts'
import { cliError } from '../errors.ts'
import { withHome } from './paths.ts'
import { nameOf, type SettingSources } from './settings.ts'

/** Paths of the key and certificate files given on the command line. */
export interface TlsFlags extends SettingSources {
  readonly tlsCa?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  /** Only `fenbu server` has this flag. */
  readonly tlsOptionalCa?: string
}

/** Adds `--tls-ca`, `--tls-cert` and `--tls-key` to a command. `caMeaning` describes the use of the CA certificate. */
export function withTlsFlags(verb: Command, caMeaning: string): Command {
  return verb
    .option('--tls-ca <file>', `CA certificate (PEM); ${caMeaning}`)
    .option('--tls-cert <file>', 'certificate to present to peers (PEM)')
    .option('--tls-key <file>', 'private key for --tls-cert (PEM)')
}

/**
 * Reads and checks the files, or returns undefined if no flag was given. A reload also refuses expired certificates.
 * Throws `CLI_ARGUMENT_INVALID` and `HOST_TLS_INVALID`.
 */
export function readTls(
  flags: TlsFlags,
  { isReload = false }: { readonly isReload?: boolean } = {},
): Partial<Record<'ca' | 'cert' | 'key', string>> | undefined {
  const { tlsCa, tlsOptionalCa, tlsCert, tlsKey } = flags
  if ((tlsCa ?? tlsOptionalCa ?? tlsCert ?? tlsKey) === undefined) return undefined
  const given = {
    ca: [nameOf(flags, tlsCa === undefined ? '--tls-optional-ca' : '--tls-ca'), tlsCa ?? tlsOptionalCa],
    cert: [nameOf(flags, '--tls-cert'), tlsCert],
    key: [nameOf(flags, '--tls-key'), tlsKey],
  } as const

  const files: Partial<Record<'ca' | 'cert' | 'key', string>> = {}
  const names = { ca: '', cert: '', key: '' }
  for (const part of ['ca', 'cert', 'key'] as const) {
    const [flag, path] = given[part]
    if (path === undefined) continue
    const file = readFlagFile(flag, path)
    files[part] = file.text
    names[part] = file.name
  }
  if ((tlsCert === undefined) !== (tlsKey === undefined))
    throw cliError('CLI_ARGUMENT_INVALID', `${given.cert[0]} and ${given.key[0]} must be given together`)

  checkKeyMaterial(files, names)
  if (isReload) checkValidity(files, names)
  return files
}

/** Reads a file of keys, certificates or secrets. Throws `CLI_ARGUMENT_INVALID`. */
export function readFlagFile(flag: string, file: string): ReturnType<typeof readKeyFile> {
  return readKeyFile(flag, withHome(file), (why) => cliError('CLI_ARGUMENT_INVALID', why))
}
