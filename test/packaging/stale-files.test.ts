import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

it('a build silently removes what was compiled from a source that is gone, whatever kind of file it is', () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-stale-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [dist, src] = [join(folder, 'dist'), join(folder, 'src')]
  const made = ['.d.ts', '.d.ts.map', '.js', '.js.map']
  for (const path of [
    join(src, 'a/kept.ts'),
    join(dist, '.node.tsbuildinfo'),
    join(dist, 'stray.txt'),
    ...made.flatMap((ending) => [join(dist, `a/kept${ending}`), join(dist, `a/gone${ending}`)]),
  ]) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, '')
  }
  const result = spawnSync(process.execPath, ['scripts/remove-stale.js', dist, src], { encoding: 'utf8' })
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' })
  expect(readdirSync(dist).sort()).toEqual(['.node.tsbuildinfo', 'a'])
  expect(readdirSync(join(dist, 'a')).sort()).toEqual(made.map((ending) => `kept${ending}`))
})

it('a build has every file that the imports of package.json name, which a linked clone needs', () => {
  const { imports } = JSON.parse(readFileSync('package.json', 'utf8'))
  const targets = Object.values(imports).flatMap((conditions) => Object.values(conditions))
  expect(targets.filter((path) => !existsSync(path))).toEqual([])
})
