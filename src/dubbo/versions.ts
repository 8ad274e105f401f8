import { invalidOption } from '../platform/base/index.ts'

/** Dubbo's own spelling of "no version". */
export const NO_VERSION = '0.0.0'

const SEMANTIC = /^\d{1,9}\.\d{1,9}\.\d{1,9}(?:-[0-9A-Za-z.-]{1,64})?$/
const WRAPPED = `${NO_VERSION}-`

/**
 * Converts a Dubbo version, which is any text and matches only itself, to a semantic version: `2.0` becomes
 * `0.0.0-2.0`. Other characters than letters, digits and dots are escaped as a hyphen and four hex digits.
 */
export function fromDubboVersion(version: string | undefined): string {
  if (version === undefined || version === '') return NO_VERSION
  if (SEMANTIC.test(version) && !version.startsWith(WRAPPED)) return version
  return (
    WRAPPED +
    version.replace(/[^0-9A-Za-z.]/g, (unit) => `-${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  )
}

/** The inverse of `fromDubboVersion`. */
export function toDubboVersion(version: string): string | undefined {
  if (version === NO_VERSION) return undefined
  if (!version.startsWith(WRAPPED)) return version
  return version
    .slice(WRAPPED.length)
    .replace(/-([0-9a-f]{4})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
}

/** Converts the `version` option of a consumer or provider. */
export function versionOption(where: string, version: unknown): string {
  if (version !== undefined && typeof version !== 'string')
    throw invalidOption(where, 'version', version, 'a Dubbo version, such as 1.0.0')
  return version === '*' ? version : fromDubboVersion(version)
}
