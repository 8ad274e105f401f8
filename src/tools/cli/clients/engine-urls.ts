import { resolveTargets, targetsOfEnvironment } from '../../../app/shared.ts'
import { FENBU_PORT_DEFAULT, withoutCredentials } from '../../../platform/base/index.ts'
import { isNacos } from '../../../platform/engines/index.ts'
import { cliError } from '../errors.ts'

/** The flags that override `FENBU_URL` and the variable of each capability. */
export type EngineFlags = Readonly<Partial<Record<'url' | (typeof CAPABILITIES)[number], string>>>

const CAPABILITIES = ['coordination', 'registry', 'lock', 'mq'] as const
/** A registry without addresses. */
const NO_REGISTRY = 'static:'

/**
 * The engines that `connect()` would use, or else, with `hasDefault`, the local server.
 * Throws `OPTION_…`, `ENGINE_…` or `CLI_ARGUMENT_INVALID`.
 */
export function engineUrls(
  flags: EngineFlags,
  hasDefault = true,
): Readonly<Record<(typeof CAPABILITIES)[number] | 'rules', readonly string[]>> {
  const given = (['url', ...CAPABILITIES] as const).map((name) => {
    const variable = name === 'url' ? 'FENBU_URL' : `FENBU_${name.toUpperCase()}_URL`
    return [variable, flags[name] ?? process.env[variable]] as const
  })
  const isGiven = given.some(([, url]) => url?.trim())
  if (!isGiven && !hasDefault) return { coordination: [], registry: [], lock: [], mq: [], rules: [] }
  const named = isGiven
    ? targetsOfEnvironment(Object.fromEntries(given))
    : `fenbu://127.0.0.1:${FENBU_PORT_DEFAULT}`
  const { coordination, registries, lock, mq, rules } = resolveTargets(named)
  const listOf = (url: unknown): readonly string[] => (typeof url === 'string' ? [url] : [])
  const urls = {
    coordination: listOf(coordination),
    registry: registries.filter((url) => url !== NO_REGISTRY),
    lock: listOf(lock),
    mq: listOf(mq),
    // An application reads its rules from Nacos only if it asks for them, but they can be nowhere else.
    rules: listOf(rules ?? coordination ?? registries.find(isNacos)),
  }
  const embedded = Object.values(urls)
    .flat()
    .find((url) => url.startsWith('embedded:'))
  if (embedded !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${withoutCredentials(embedded)} is a server inside another process; run fenbu server, and connect the application to fenbu://localhost`,
    )
  return urls
}
