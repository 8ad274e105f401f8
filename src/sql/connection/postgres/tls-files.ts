import { readKeyFile } from '../../../platform/config/shared.ts'
import { invalidEngineUrl } from '../../../platform/engines/index.ts'
import { checkKeyMaterial, type MaterialNames } from '../../../platform/host/index.ts'
import type { loadPg } from '../drivers.ts'

export type ClientClass = Awaited<ReturnType<typeof loadPg>>['Client']

const PARAMETERS: MaterialNames = { ca: 'sslrootcert', cert: 'sslcert', key: 'sslkey' }

type TlsFiles = { ca?: string; cert?: string; key?: string }

/** Checks the files that a URL names, and returns their texts. Throws `ENGINE_URL_INVALID` and `HOST_TLS_INVALID`. */
export function checkTlsFiles(url: string, parameters: URLSearchParams): TlsFiles {
  // Of repeated parameters, the driver uses the last.
  const values = new Map(parameters)
  if (values.get('sslmode') === 'disable') return {}

  const files: TlsFiles = {}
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
  return files
}

/**
 * The driver reads the files again for each connection, always as UTF-8 and without a check. This subclass of its client
 * uses their decoded texts, and fails to connect with `HOST_TLS_INVALID` if one was emptied after the start.
 */
export function checkingClient(Client: ClientClass): ClientClass {
  return class extends Client {
    readonly #url: string

    constructor(config?: ConstructorParameters<ClientClass>[0]) {
      super(config)
      this.#url = (typeof config === 'object' ? config.connectionString : config) ?? ''
    }

    override connect(callback?: (...result: never[]) => void): never {
      try {
        const ssl: unknown = this.ssl
        if (typeof ssl === 'object' && ssl !== null) {
          const parameters = new URLSearchParams(/\?(.*)/s.exec(this.#url)?.[1])
          checkKeyMaterial(Object.assign(ssl, checkTlsFiles(this.#url, parameters)), PARAMETERS)
        }
      } catch (error) {
        return (callback ? process.nextTick(callback, error) : Promise.reject(error)) as never
      }
      return super.connect(callback as () => void) as never
    }
  }
}
