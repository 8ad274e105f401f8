import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { runDeep } from '../../scripts/deep/run.js'

export const FILES = Array.from({ length: 12 }, (_, index) => `file-${index}`)
export const PARTS = [
  { area: 'bytes', kind: 'tests', name: 'tests', items: ['codec'], roots: ['bytes'] },
  { area: 'rpc', kind: 'tests', name: 'tests', items: FILES, roots: ['rpc'] },
  {
    area: 'rpc',
    kind: 'mutants',
    name: 'mutants',
    items: ['mutant'],
    roots: ['mutants'],
    tools: ['runner.js'],
  },
]
export const ALL = PARTS.flatMap(({ items }) => items)

/** A git repository with one commit, on which `run` runs `PARTS` without starting a process for them. */
export function createRepository() {
  const root = mkdtempSync(join(tmpdir(), 'fenbu-deep-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const settings = ['user.name=Test', 'user.email=test@example.invalid', 'commit.gpgsign=false']
  const git = (...args) =>
    execFileSync('git', [...settings.flatMap((setting) => ['-c', setting]), ...args], {
      cwd: root,
      encoding: 'utf8',
      stdio: 'pipe',
    })
  const repository = {
    root,
    head: () => git('rev-parse', 'HEAD').slice(0, 12),
    record: (area) => JSON.parse(readFileSync(join(root, `.fenbu/deep/${area}.json`), 'utf8')),
    write(path, text) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), text)
    },
    commit(...options) {
      git('add', '--all')
      git('commit', '--message=Change', ...options)
    },
    async run({ failing = [], during = () => {}, ...options } = {}) {
      const [ran, seeds, lines] = [[], [], []]
      const run = async (items, seed) => {
        during()
        ran.push(...items)
        seeds.push(seed)
        return {
          passed: items.filter((item) => !failing.includes(item)),
          failed: items.filter((item) => failing.includes(item)),
        }
      }
      const allParts = PARTS.map((part) => ({ ...part, run }))
      const passed = await runDeep({ root, allParts, env: {}, log: (line) => lines.push(line), ...options })
      return { passed, ran, seeds, lines }
    },
  }
  git('init')
  repository.write('.gitignore', '.fenbu/\n')
  repository.write('bytes/source.js', 'original')
  repository.write('rpc/source.js', "import '../bytes/source.js'")
  repository.write('runner.js', "import './rpc/source.js'")
  repository.commit()
  return repository
}
