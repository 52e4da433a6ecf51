// By default, Mermaid names a diagram after the current millisecond, so two diagrams of a page can get the same name.
export default { mermaid: { deterministicIds: true } };
