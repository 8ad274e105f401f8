const FILES_PER_LINE = 50

/** A Vitest reporter that prints the number of finished files, so that a brief run does not seem to hang. */
export default class ProgressReporter {
  finished = 0

  onTestRunStart(specifications) {
    this.total = specifications.length
    console.log(`Test files to run: ${this.total}`)
  }

  onTestModuleEnd() {
    if (++this.finished % FILES_PER_LINE === 0)
      console.log(`${this.finished} of ${this.total} files have run`)
  }
}
