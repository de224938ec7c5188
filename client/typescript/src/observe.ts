import { WalleError } from "./errors.js";
import { parseJSON } from "./json.js";
import { Listener } from "./listener.js";
import type { Nodes } from "./nodes.js";
import { linkedTo } from "./signals.js";
import { quote } from "./stream.js";
import type { Leader } from "./types.js";

/** Yields the present leader of a stream, and then each change, until one of the signals aborts. */
export async function* observe(
  nodes: Nodes, stream: string, ...signals: (AbortSignal | undefined)[]
): AsyncGenerator<Leader | null, void> {
  const listener = new Listener(nodes, `writer:${stream}`);
  const stop = linkedTo(...signals);
  const latest = async (): Promise<string | undefined> => {
    await listener.open();
    // This fails if the stream was dropped, or if the node is cut off, and so cannot know the leader.
    await listener.session.query(`SELECT max(entry_id) FROM ${quote(stream)}`);
    return listener.take();
  };
  try {
    for (let last: string | undefined; !stop.signal.aborted; await listener.sleep(stop.signal)) {
      const payload = await nodes.persist(latest, () => stop.signal.aborted);
      if (payload === undefined || payload === last || stop.signal.aborted) continue;
      if (!payload.startsWith("{")) throw new WalleError(`the stream "writer:${stream}" hides the leader's channel`);
      last = payload;
      const { term, writer = "", node } = parseJSON(payload) as { term?: bigint; writer?: string; node: string };
      yield term ? { term: BigInt(term), name: writer, node } : null;
    }
  } finally {
    stop.abort();
    listener.session.close();
  }
}
