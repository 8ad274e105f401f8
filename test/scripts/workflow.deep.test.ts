import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { condaPrefix } from '../interop/conda-packages.js'

const workflow = readFileSync('.github/workflows/ci.yml', 'utf8')
const actionlint = (input: string) =>
  spawnSync(join(condaPrefix('actionlint'), 'bin', 'actionlint'), ['-'], { input, encoding: 'utf8' })

it('has a GitHub Actions workflow that runs the gate and passes actionlint', () => {
  expect(workflow).toMatch(/^ +- run: \.ci\/run$/m)
  expect(actionlint(workflow)).toMatchObject({ status: 0, stdout: '' })
  expect(actionlint(workflow.replace('runs-on', 'run-on')).status).toBe(1)
})
