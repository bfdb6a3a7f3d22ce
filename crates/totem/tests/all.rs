//! All protocol tests except `allocations`.

mod device;
mod long_messages;
mod nodes;
mod quorum;
mod reload;
mod ring_sequences;
mod vectors;
mod wire_captures;
mod wire_frames;
mod wire_malformed;
mod wire_service;
mod wire_service_properties;
