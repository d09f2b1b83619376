// Divides the resources of an RM into frames for the nodes.
import type { ResourceList } from '../../tc-core/wire/resource-list.ts'

/** A frame gets no further resource ids when their list has this many characters. */
const MAX_LIST_LENGTH = 256 * 1024

/** The resources of an RM in several lists, each well below the limit of a frame. Resources that were registered together stay together. */
export function resourceFrames(resources: ResourceList): string[] {
  const all: string[] = []
  let list: string[] = []
  let length = 0
  for (const resourceIds of resources.lists()) {
    list.push(...resourceIds)
    length += resourceIds.reduce((sum, { length }) => sum + length + 1, 0)
    if (length < MAX_LIST_LENGTH) continue
    all.push(list.join())
    list = []
    length = 0
  }
  return list.length > 0 ? [...all, list.join()] : all
}
