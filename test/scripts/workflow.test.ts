import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { parse } from 'yaml'

const workflowOf = (name) => parse(readFileSync(`.github/workflows/${name}.yml`, 'utf8'))
const commandsOf = ({ steps }) => steps.flatMap(({ run }) => run ?? []).join('\n')

it('CI runs the gate, and npm test on the current LTS of Node', () => {
  const { gate, 'current-lts': lts } = workflowOf('ci').jobs
  expect(commandsOf(gate)).toMatch(/^\.ci\/run$/m)
  expect(commandsOf(lts)).toMatch(/^npm test$/m)
  expect(lts.steps.map((step) => step.with?.['node-version'])).toContain('lts/*')
})

it('a release is started by hand, publishes only after CI, and tags only what it has published', () => {
  const { on, jobs } = workflowOf('release')
  expect(on).toBe('workflow_dispatch')
  expect(jobs.test.uses).toBe('./.github/workflows/ci.yml')
  expect(workflowOf('ci').on).toHaveProperty('workflow_call')
  expect(jobs.publish.needs).toContain('test')
  expect(commandsOf(jobs.publish)).toMatch(/npm publish .*--provenance/)
  expect(jobs.tag.needs).toContain('publish')
})

it('no job of a release that can write runs the code of the repository or its dependencies', () => {
  const { jobs } = workflowOf('release')
  const writers = Object.keys(jobs).filter((name) => Object.values(jobs[name].permissions).includes('write'))
  expect(writers).toEqual(['publish', 'tag'])
  for (const name of writers)
    expect(JSON.stringify(jobs[name])).not.toMatch(/checkout|npm (ci|i|install)\b|npx/)
})
