/** Returns a variable of the environment. One without a default is required. */
export function setting(name: string, byDefault?: string): string {
  const value = process.env[name] || byDefault
  if (value === undefined) throw new Error(`set the environment variable ${name}`)
  return value
}
