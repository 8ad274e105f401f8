import { optionError, stringOption } from '../platform/base/index.ts'

/** A credential, as for ZooKeeper's `addauth`. */
export interface Credential {
  /** `digest` for a user with a password. Servers reject unknown schemes. */
  readonly scheme: string
  /** For `digest`: `user:password`. It never appears in an error or a status. */
  readonly secret: string
}

export function checkedCredential(where: string, credential: Credential): Credential {
  const { scheme, secret } = credential ?? {}
  // The invalid value is not shown, because it may be a secret too.
  if (typeof secret !== 'string' || secret === '')
    throw optionError(
      'OPTION_INVALID',
      `${where}: the secret of a credential must be a non-empty string; allowed: { scheme: 'digest', secret: 'user:password' }`,
    )
  return { scheme: stringOption(where, 'scheme', scheme, ''), secret }
}

export function checkedCredentials(where: string, credentials: unknown): readonly Credential[] {
  if (Array.isArray(credentials)) return credentials.map((each) => checkedCredential(where, each))
  throw optionError('OPTION_INVALID', `${where}: credentials must be an array of { scheme, secret }`)
}
