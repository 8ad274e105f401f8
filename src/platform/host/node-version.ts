import { hostError } from './errors.ts'

/** The version in `engines` of package.json, about which npm only warns. */
const OLDEST = [20, 19] as const

/** Throws `HOST_NODE_TOO_OLD` for a version such as 18.20.8. */
export function checkNodeVersion(version: string): void {
  const [major = 0, minor = 0] = version.split('.').map(Number)
  if (major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1])) return
  throw hostError(
    'HOST_NODE_TOO_OLD',
    `fenbu needs Node ${OLDEST.join('.')} or newer, and this is Node ${version}; install a newer one from https://nodejs.org`,
  )
}
