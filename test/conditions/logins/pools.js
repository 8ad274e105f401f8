import { defer } from '../cell.js'

/** A pool of the application, which outlasts the end of its connections. */
export async function poolAt(url) {
  const ignoringErrors = (emitter) => emitter.on('error', () => {})
  const pool = url.startsWith('postgres')
    ? ignoringErrors(new (await import('pg')).default.Pool({ connectionString: url })).on(
        'connect',
        ignoringErrors,
      )
    : (await import('mysql2/promise')).createPool(url)
  // mysql2 repeats the error of a refused connection here.
  defer(() => pool.end().catch(() => {}))
  return pool
}
