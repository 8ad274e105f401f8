import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

/** Runs the script with a PATH that has only the given programs, each as a shell script, and an `apt-get` that records its use. */
function installWith(programs) {
  const bin = mkdtempSync(join(tmpdir(), 'fenbu-bare-'))
  onTestFinished(() => rmSync(bin, { recursive: true }))
  for (const name of ['bash', 'dirname'])
    symlinkSync(
      execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(),
      join(bin, name),
    )
  for (const [name, script] of Object.entries({ 'apt-get': `: > ${bin}/installed`, ...programs }))
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const { status, stderr } = spawnSync(resolve('.ci/install-engines'), {
    env: { PATH: bin },
    encoding: 'utf8',
  })
  return { status, stderr, installed: existsSync(join(bin, 'installed')) }
}

it('.ci/install-engines names everything that it cannot provide, and installs nothing', () => {
  expect(installWith({})).toEqual({
    status: 1,
    stderr: expect.stringMatching(/Node 20\.19 or newer.*\n {2}npm\n {2}micromamba/),
    installed: false,
  })
})

it('.ci/install-engines names micromamba alone if Node and npm are there', () => {
  const { status, stderr } = installWith({ node: `exec "${process.execPath}" "$@"`, npm: ':' })
  expect(status).toBe(1)
  expect(stderr).toContain('micromamba, to install Consul')
  expect(stderr).not.toContain('Node')
})
