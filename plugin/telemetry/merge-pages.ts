// Makes one page of the metrics of several workers. In both formats, all samples of a metric have to stand together,
// below its description.

/** The name and the labels of a sample. Values of labels may contain any character. */
const SERIES = /^[^\s{]+(?:\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\})?/
const END = '# EOF'

interface Metric {
  readonly description: Set<string>
  /** The lines by series, without duplicates. Two HTTP servers of one process report some of the same series. */
  readonly samples: Map<string, string>
}

/** @param pages the pages to merge, all in the format of Prometheus or all in that of OpenMetrics */
export function mergePages(pages: readonly string[]): string {
  const metrics = new Map<string, Metric>()
  for (const page of pages) readPage(page, metrics)
  const lines = [...metrics.values()].flatMap(({ description, samples }) => [...description, ...samples.values()])
  const isOpenMetrics = pages.some((page) => page.trimEnd().endsWith(END))
  return `${[...lines, ...(isOpenMetrics ? [END] : [])].join('\n')}\n`
}

function readPage(page: string, metrics: Map<string, Metric>): void {
  let name = ''
  let metric: Metric | undefined
  for (const line of page.split('\n')) {
    if (line === '' || line === END) continue
    if (!line.startsWith('#')) {
      const series = SERIES.exec(line)![0]
      metric!.samples.getOrInsert(series, line)
      continue
    }
    const described = line.split(' ', 3)[2]!
    if (described !== name) {
      name = described
      metric = metrics.getOrInsertComputed(name, () => ({ description: new Set(), samples: new Map() }))
    }
    metric!.description.add(line)
  }
}
