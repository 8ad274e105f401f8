import { engineError } from './errors.ts'

/** Loads an engine's driver, which is an optional peer dependency. Fails with `ENGINE_DRIVER_MISSING`. */
export async function loadDriver<Driver>(
  engine: { readonly scheme: string; readonly name?: string; readonly driver: string },
  load: () => Promise<Driver>,
): Promise<Driver> {
  try {
    return await load()
  } catch (cause) {
    if ((cause as { readonly code?: unknown }).code !== 'ERR_MODULE_NOT_FOUND') throw cause
    const { scheme, name, driver } = engine
    throw engineError(
      'ENGINE_DRIVER_MISSING',
      `${scheme}: needs the package "${driver}" (npm i ${driver})${name ? `, or pass { ${name}: client }` : ''}`,
      { cause },
    )
  }
}
