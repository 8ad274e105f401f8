import { normalizeUrl, unescapedPasswordProblem, withoutCredentials } from '../base/index.ts'
import { engineError } from './errors.ts'

/** Normalizes the URL of an engine. Throws `ENGINE_URL_INVALID` if its password is not percent-encoded. */
export function engineUrl(given: string | URL): string {
  const url = normalizeUrl(given)
  const problem = unescapedPasswordProblem(url)
  if (problem !== undefined) throw engineError('ENGINE_URL_INVALID', problem)
  return url
}

/** The `ENGINE_URL_INVALID` error of a URL, which is shown without its secrets. */
export function invalidEngineUrl(url: string, reason: string): Error {
  return engineError('ENGINE_URL_INVALID', `${withoutCredentials(url)}: ${reason}`)
}
