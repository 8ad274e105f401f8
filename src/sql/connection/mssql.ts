import { driverFailure, engineUrl, invalidEngineUrl } from '../../platform/engines/index.ts'

/** The packages that Kysely's driver for SQL Server needs, and a factory of connections to one database. */
export interface MssqlPackages {
  readonly tedious: object
  readonly tarn: object
  connect(): unknown
}

const FORM = 'write mssql://user:password@host:1433/database?encrypt=true&trustServerCertificate=false'
const FLAGS = ['encrypt', 'trustServerCertificate']

/** Fails with `ENGINE_URL_INVALID` or `ENGINE_DRIVER_MISSING`. */
export async function openMssql(given: string, connectTimeoutMs: number): Promise<MssqlPackages> {
  const text = engineUrl(given)
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (!url?.hostname) throw invalidEngineUrl(text, `invalid host or port; ${FORM}`)
  const flags = [...url.searchParams].map(([name, value]) => {
    if (FLAGS.includes(name) && (value === 'true' || value === 'false')) return [name, value === 'true']
    throw invalidEngineUrl(text, `the parameter ${name} is unknown, or is neither true nor false; ${FORM}`)
  })
  const [userName, password, database] = [url.username, url.password, url.pathname.slice(1)].map(
    decodeURIComponent,
  )
  const config = {
    server: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    authentication: { type: 'default', options: { userName, password } },
    options: {
      port: Number(url.port || 1433),
      connectTimeout: connectTimeoutMs,
      // The default would cancel every statement after 15 s.
      requestTimeout: 0,
      // The other engines return UUIDs in lower case.
      lowerCaseGuids: true,
      ...(database && { database }),
      ...Object.fromEntries(flags),
    },
  }
  const [tedious, tarn] = [await load('tedious'), await load('tarn')]
  return { tedious, tarn, connect: () => new tedious.Connection(config) }
}

/** By a variable, so that neither the compiler nor a bundler needs the package. */
async function load(driver: string): Promise<{ readonly Connection: new (config: object) => unknown }> {
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ driver)
  } catch (cause) {
    throw driverFailure(cause, 'mssql', driver)
  }
}
