import { spawnSync } from 'node:child_process'

export const mutants = (...args) =>
  spawnSync(process.execPath, ['scripts/mutants.js', ...args], { encoding: 'utf8' })
