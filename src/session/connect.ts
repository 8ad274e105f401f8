import { isFenbuError, normalizeUrl, optionError } from '../platform/base/index.ts'
import { isUnencryptedScheme } from '../platform/engines/index.ts'
import { checkTakesTls, openBackend, type SessionsTarget } from './backends/open-backend.ts'
import { resolveSessionsOptions, type SessionData, type SessionsOptions } from './options.ts'
import { unavailable } from './records/records.ts'
import { Sessions } from './sessions.ts'
import type { LegacyStore } from './takeover/take-over.ts'

/** No session has this key or id. Reading it checks the connection, the credentials and the table. */
const PROBE = 'fenbu-probe'

/**
 * Connects to a session store. Fails with `SESSION_STORE_UNAVAILABLE` if it does not answer, or is a replica.
 *
 * ```ts
 * const sessions = await connect('redis://cache', { namespace: 'shop' })
 * web.use(session({ store: sessions.store(), secret }))
 * ```
 */
export async function connect<Data extends object = SessionData>(
  target: SessionsTarget,
  options: SessionsOptions<Data>,
): Promise<Sessions<Data>> {
  const resolved = resolveSessionsOptions(options as SessionsOptions)
  if (resolved.tls) checkTakesTls('sessions', target)
  if (resolved.takeOver?.tls) checkTakesTls('sessions: takeOver', resolved.takeOver.from ?? target)
  if (resolved.tls && isUnencryptedScheme(normalizeUrl(resolved.takeOver?.from)))
    throw optionError(
      'OPTION_INVALID',
      'sessions: tls does not encrypt the connection to takeOver.from; write rediss: or valkeys:, or pass { redis: client } if that Redis has no TLS',
    )
  const backend = await openBackend(target, resolved)
  let legacy: LegacyStore | undefined
  try {
    if (resolved.takeOver) {
      const { LegacyStore } = await import('./takeover/take-over.ts')
      legacy = await LegacyStore.open(resolved.takeOver, target, resolved)
      await legacy.probe(PROBE)
    }
    await (backend.probe?.(PROBE) ?? backend.read(PROBE)).catch((cause) => {
      throw isFenbuError(cause, 'ENGINE_TABLE_MISSING') || isFenbuError(cause, 'ENGINE_EVICTS')
        ? cause
        : unavailable(backend.name, cause, 'not-executed')
    })
    return new Sessions(backend, legacy, resolved)
  } catch (error) {
    await Promise.allSettled([backend.close(), legacy?.close()])
    throw error
  }
}
