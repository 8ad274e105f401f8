import { startEngines } from '../scripts/engines.mjs'

export default async function setup() {
  globalThis.stopEngines = await startEngines()
}
