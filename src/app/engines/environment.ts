import { normalizeUrl, optionError } from '../../platform/base/index.ts'
import { canServeAs, schemeOf } from '../../platform/engines/index.ts'
import type { ConnectTargets } from './targets.ts'

/** The capabilities that `FENBU_URL` serves directly. The others default to the engine of one of these. */
const PRIMARY = ['coordination', 'registry', 'mq'] as const
const CAPABILITIES = [...PRIMARY, 'lock', 'ids', 'limits', 'kv', 'session'] as const

/**
 * The first argument of `connect`, from `FENBU_URL` and `FENBU_<CAPABILITY>_URL`. An empty variable counts as unset.
 * If none is set, it returns `fallback`, or throws `OPTION_INVALID` without one.
 */
export function targetsOfEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  fallback?: ConnectTargets,
): string | ConnectTargets {
  const urlIn = (variable: string): string | undefined =>
    normalizeUrl(environment[variable] ?? '') || undefined
  const common = urlIn('FENBU_URL')
  const own = CAPABILITIES.flatMap((name) => {
    const url = urlIn(variableOf(name))
    if (url === undefined) return []
    const list = name === 'registry' ? url.split(/\s+(?!dns:)(?=[a-z]+:\/\/)/i) : []
    return [[name, list.length > 1 ? list : url]]
  })
  if (own.length > 0) return Object.fromEntries([...(common ? capabilitiesOf(common) : []), ...own])
  if (common !== undefined) return common
  if (fallback !== undefined) return fallback
  throw optionError(
    'OPTION_INVALID',
    `connect: no URL was given, and none of FENBU_URL, ${CAPABILITIES.map(variableOf).join(', ')} is set; for a first try set FENBU_URL=embedded:`,
  )
}

function variableOf(capability: string): string {
  return `FENBU_${capability.toUpperCase()}_URL`
}

function capabilitiesOf(url: string): (readonly [string, string])[] {
  const scheme = schemeOf(url, /^amqps?:/.test(url) ? 'mq' : 'registry')
  return PRIMARY.filter((name) => canServeAs(scheme, name)).map((name) => [name, url])
}
