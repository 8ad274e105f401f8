import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startServer } from '../../src/server/index.ts'
import { freePort } from '../free-port.ts'
import { createAuthority, issueCertificate } from '../platform/host/issue-certificate.ts'

async function newAuthority() {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-purpose-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  await createAuthority(folder, 'ca')
  return async (purposes = undefined, altNames = 'IP:127.0.0.1') => {
    await issueCertificate(folder, 'ca', 'member', altNames, purposes)
    const [ca, cert, key] = ['ca.crt', 'member.crt', 'member.key'].map((name) =>
      readFileSync(join(folder, name)),
    )
    return { ca, cert, key }
  }
}

/** Starts a member that waits for a second one, and returns it with the warnings of this process. */
async function waitingMember(tls, clusterOptions = {}) {
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const ports = [await freePort(), await freePort()]
  const cluster = { members: ports.map((port) => `127.0.0.1:${port}`), onProblem() {}, ...clusterOptions }
  const stop = new AbortController()
  const server = await new Promise((onStarting, reject) => {
    const options = { temporary: true, port: ports[0], tls, cluster }
    const ended = startServer(options, { signal: stop.signal, onStarting }).catch(reject)
    onTestFinished(async () => {
      stop.abort()
      await ended
      emit.mockRestore()
    })
  })
  return { server, warnings: () => emit.mock.calls.map(([warning]) => String(warning)) }
}

it.each([
  ['serverAuth', true, [/^the other members will refuse this member: its certificate lacks clientAuth/]],
  ['clientAuth', false, [/^clients will refuse this server: its certificate lacks serverAuth/]],
  ['serverAuth', false, []],
  ['serverAuth,clientAuth', true, []],
])(
  'a member with a certificate for %s, and mutual TLS %s, warns %s',
  async (purposes, isMutual, expected) => {
    const issue = await newAuthority()
    const { warnings } = await waitingMember({
      ...(await issue(purposes)),
      requireClientCertificate: isMutual,
    })
    expect(warnings()).toEqual(expected.map((pattern) => expect.stringMatching(pattern)))
  },
)

it('a member does not replace a good certificate by one without clientAuth', async () => {
  const issue = await newAuthority()
  const { server } = await waitingMember({ ...(await issue(undefined)), requireClientCertificate: true })
  await expect(server.reloadTls(await issue('serverAuth'))).rejects.toMatchObject({
    code: 'HOST_TLS_INVALID',
    message: expect.stringContaining('lacks clientAuth'),
  })
  await server.reloadTls(await issue('serverAuth,clientAuth'))
})

it('a reload warns of a name or an authority for which the other members would refuse the certificate', async () => {
  const issue = await newAuthority()
  const issueByOther = await newAuthority()
  const names = 'IP:127.0.0.1,DNS:peer'
  const first = await issue(undefined, names)
  const foreign = await issueByOther(undefined, names)
  const { server, warnings } = await waitingMember(first, { certificateName: 'peer' })

  for (const [files, expected] of [
    [await issue(undefined, names), []],
    [await issue(undefined, 'DNS:peer'), ['lacks 127.0.0.1']],
    [await issue(), ['lacks the name peer']],
    [{ ...foreign, ca: first.ca }, ['not from a trusted authority']],
    [first, []],
    // The documented change of the authority.
    [{ ca: Buffer.concat([first.ca, foreign.ca]) }, []],
    [{ cert: foreign.cert, key: foreign.key }, []],
    [{ ca: foreign.ca }, []],
    // The same change in one step, and the removal of an authority that is in use.
    [first, ['did not trust before this reload']],
    [{ ca: foreign.ca }, ['not from a trusted authority']],
  ]) {
    const before = warnings().length
    await server.reloadTls(files)
    expect(warnings().slice(before)).toEqual(expected.map((text) => expect.stringContaining(text)))
  }
})
