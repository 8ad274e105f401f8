import { rmSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { programFolder } from '../built-package.ts'
import { expectDocumentedOutput, guideSamples } from './guide-samples.ts'

/** The root package does not depend on these packages. `example.deep.test.ts` installs them and runs their programs. */
const DEEP_RUN_PACKAGES = ['class-validator', '@nestjs/testing']

it('the NestJS programs of the guides compile and print the documented output', () => {
  const folder = programFolder('nestjs-guides')
  onTestFinished(() => rmSync(folder, { recursive: true }))

  const { programs } = guideSamples()
  const runnable = programs.filter(
    ({ code }) => !DEEP_RUN_PACKAGES.some((name) => code.includes(`from '${name}'`)),
  )
  expect(programs.length - runnable.length, 'programs that only the deep test runs').toBe(3)
  expectDocumentedOutput(runnable, folder)
})
