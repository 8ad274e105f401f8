import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { condaPrefix } from '../interop/conda-packages.js'
import { env, run } from '../packaging/empty-project.ts'

const textOf = (name) => readFileSync(`.github/workflows/${name}`, 'utf8')
const actionlint = (input: string) =>
  spawnSync(join(condaPrefix('actionlint'), 'bin', 'actionlint'), ['-'], { input, encoding: 'utf8' })

it.each(['ci.yml', 'release.yml'])('the GitHub Actions workflow %s passes actionlint', (name) => {
  expect(actionlint(textOf(name))).toMatchObject({ status: 0, stdout: '' })
  expect(actionlint(textOf(name).replace('runs-on', 'run-on')).status).toBe(1)
})

it('a release takes its address from the context, and refuses another branch or a released version', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'fenbu-release-steps-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'package.json'), '{ "name": "fenbu", "version": "1.2.3" }')
  run('git', ['init', '--quiet'], cwd)

  const { steps } = parse(textOf('release.yml')).jobs.pack
  const context = {
    DEFAULT_BRANCH: 'main',
    GITHUB_OUTPUT: 'output',
    GITHUB_SERVER_URL: 'https://example.com',
    GITHUB_REPOSITORY: 'owner/name',
  }
  const statusOf = (id, branch = 'main') =>
    spawnSync('bash', ['-ec', steps.find((step) => step.id === id).run], {
      cwd,
      env: { ...env, ...context, GITHUB_REF: `refs/heads/${branch}` },
    }).status

  expect(statusOf('address')).toBe(0)
  expect(JSON.parse(readFileSync(join(cwd, 'package.json'), 'utf8'))).toMatchObject({
    repository: { type: 'git', url: 'git+https://example.com/owner/name.git' },
    homepage: 'https://example.com/owner/name#readme',
    bugs: { url: 'https://example.com/owner/name/issues' },
  })

  expect(statusOf('version')).toBe(0)
  expect(readFileSync(join(cwd, 'output'), 'utf8')).toBe('tag=v1.2.3\n')
  expect(statusOf('version', 'feature')).toBe(1)
  run('git', ['update-ref', 'refs/tags/v1.2.3', run('git', ['write-tree'], cwd).trim()], cwd)
  expect(statusOf('version')).toBe(1)
})
