// Runs the simulator beside the page, which stays responsive and can abandon a long run.
onmessage = ({ data: { module, request } }) => {
  const { memory, ringwright_buffer, ringwright_answer } = new WebAssembly.Instance(module).exports;
  // The call may grow the memory, so it comes before the use of `memory.buffer`.
  const buffer = (length) => {
    const address = ringwright_buffer(length) >>> 0;
    return new Uint8Array(memory.buffer, address, length);
  };
  const bytes = new TextEncoder().encode(JSON.stringify(request));
  buffer(bytes.length).set(bytes);
  postMessage(JSON.parse(new TextDecoder().decode(buffer(ringwright_answer()))));
};
