import { engineError } from './errors.ts'

// The drivers are optional peers. Each import stands directly in a `try` block, because bundlers then include an
// installed driver and tolerate a missing one. A function fails with `ENGINE_DRIVER_MISSING`, unless it says otherwise.

export async function loadIoredis(): Promise<Pick<typeof import('ioredis'), 'Redis' | 'Cluster'>> {
  try {
    return await import('ioredis')
  } catch (cause) {
    throw driverFailure(cause, 'redis', 'ioredis', 'redis')
  }
}

/** The error to throw after a failed import. `option` names the alternative of passing a client. */
export function driverFailure(cause: unknown, scheme: string, driver: string, option?: string): unknown {
  const { code, message } = cause as { readonly code?: unknown; readonly message?: unknown }
  // The message of esbuild's replacement for `require`, which an ES module lacks.
  if (String(message).startsWith('Dynamic require of'))
    return engineError(
      'ENGINE_DRIVER_MISSING',
      `${scheme}: the package "${driver}" is CommonJS and cannot be loaded from an ESM bundle; bundle with --external:${driver} or --format=cjs`,
      { cause },
    )
  if (code !== 'ERR_MODULE_NOT_FOUND' && code !== 'MODULE_NOT_FOUND') return cause
  return engineError(
    'ENGINE_DRIVER_MISSING',
    `${scheme}: needs the package "${driver}" (npm i ${driver})${option ? `, or pass { ${option}: client }` : ''}`,
    { cause },
  )
}
