import { startDatabases } from '../scripts/engines.mjs'

export default async function setup() {
  globalThis.stopDatabases = await startDatabases()
}
