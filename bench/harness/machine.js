import { readFileSync } from 'node:fs'
import { arch, availableParallelism, cpus, loadavg, totalmem } from 'node:os'

/** What a reader must know to judge figures, in words that name no particular machine. */
export function machine() {
  const memory = `${Math.round(totalmem() / 2 ** 30)} GiB`
  return {
    description: `${availableParallelism()} cores (${cpus()[0].model}, ${arch()}${virtual() ? ', virtual' : ''}), ${memory}, ${system()}, Node ${process.version}`,
    /** A load well above the benchmark's own shows that other processes were running. */
    loadBefore: loadavg().map((load) => Math.round(load * 10) / 10),
  }
}

function system() {
  return /^PRETTY_NAME="?([^"\n]*)/m.exec(text('/etc/os-release'))?.[1] ?? process.platform
}

function virtual() {
  return /^flags.*\bhypervisor\b/m.test(text('/proc/cpuinfo'))
}

function text(path) {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    // Not Linux.
    return ''
  }
}
