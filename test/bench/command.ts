import { spawnSync } from 'node:child_process'

export function bench(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, ['bench/main.js', ...args], { encoding: 'utf8' })
}
