import { checkKeyMaterial, type MaterialNames, readKeyFile } from '../../host/index.ts'
import type { loadPg } from '../driver.ts'
import { invalidEngineUrl } from '../engine-url.ts'

export type ClientClass = Awaited<ReturnType<typeof loadPg>>['Client']

const PARAMETERS: MaterialNames = { ca: 'sslrootcert', cert: 'sslcert', key: 'sslkey' }

/** Checks the files that a URL names. Throws `ENGINE_URL_INVALID` and `HOST_TLS_INVALID`. */
export function checkTlsFiles(url: string, parameters: URLSearchParams): void {
  // Of repeated parameters, the driver uses the last.
  const values = new Map(parameters)
  if (values.get('sslmode') === 'disable') return

  const files: { ca?: string; cert?: string; key?: string } = {}
  const names = { ...PARAMETERS }
  for (const part of ['ca', 'cert', 'key'] as const) {
    const path = values.get(PARAMETERS[part])
    // As in libpq, `sslcert=` means no client certificate. `sslrootcert=` would select the default authorities.
    if (path === undefined || (path === '' && part !== 'ca')) continue
    const file = readKeyFile(PARAMETERS[part], path, (why) => invalidEngineUrl(url, why))
    files[part] = file.text
    names[part] = file.name
  }
  checkKeyMaterial(files, names)
}

/**
 * The driver reads the files again for each connection, so it can find one that was emptied after the start. This
 * subclass of its client then fails to connect with `HOST_TLS_INVALID`.
 */
export function checkingClient(Client: ClientClass): ClientClass {
  return class extends Client {
    override connect(callback?: (...result: never[]) => void): never {
      try {
        const ssl: unknown = this.ssl
        if (typeof ssl === 'object' && ssl !== null) checkKeyMaterial(ssl, PARAMETERS)
      } catch (error) {
        return (callback ? process.nextTick(callback, error) : Promise.reject(error)) as never
      }
      return super.connect(callback as () => void) as never
    }
  }
}
