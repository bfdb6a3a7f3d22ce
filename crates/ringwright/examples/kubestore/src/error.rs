//! The errors of a request. Clients recognise etcd's errors by their codes and texts, so a refusal
//! that etcd also knows has exactly etcd's code and text.

use std::io;

use ringwright::replication::ApplyError;
use serde::{Deserialize, Serialize};
use tonic::{Code, Status};

/// A result whose error is either the client's or the database's.
pub type Result<T> = std::result::Result<T, Error>;

/// Why a request was refused. A refused request changes nothing. Each variant is explained by its
/// text below.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Refusal {
    EmptyKey,
    KeyNotFound,
    ValueProvided,
    LeaseProvided,
    TooManyOperations,
    DuplicateKey,
    InvalidSortOption,
    TooLarge,
    Compacted,
    FutureRevision,
    LeaseNotFound,
    LeaseExists,
    LeaseTooLong,
    NoLeader,
    ReadsTooMuch,
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        let (code, text) = match refusal {
            Refusal::EmptyKey => (Code::InvalidArgument, "key is not provided"),
            Refusal::KeyNotFound => (Code::InvalidArgument, "key not found"),
            Refusal::ValueProvided => (Code::InvalidArgument, "value is provided"),
            Refusal::LeaseProvided => (Code::InvalidArgument, "lease is provided"),
            Refusal::TooManyOperations => {
                (Code::InvalidArgument, "too many operations in txn request")
            }
            Refusal::DuplicateKey => (Code::InvalidArgument, "duplicate key given in txn request"),
            Refusal::InvalidSortOption => (Code::InvalidArgument, "invalid sort option"),
            Refusal::TooLarge => (Code::InvalidArgument, "request is too large"),
            Refusal::Compacted => (
                Code::OutOfRange,
                "mvcc: required revision has been compacted",
            ),
            Refusal::FutureRevision => (
                Code::OutOfRange,
                "mvcc: required revision is a future revision",
            ),
            Refusal::LeaseNotFound => (Code::NotFound, "requested lease not found"),
            Refusal::LeaseExists => (Code::FailedPrecondition, "lease already exists"),
            Refusal::LeaseTooLong => (Code::OutOfRange, "too large lease TTL"),
            Refusal::NoLeader => (Code::Unavailable, "no leader"),
            Refusal::ReadsTooMuch => {
                return Status::resource_exhausted(
                    "kubestore: a transaction or a deletion may read at most 16 MiB",
                );
            }
        };
        Status::new(code, format!("etcdserver: {text}"))
    }
}

/// Why an operation on the database has failed.
#[derive(Debug)]
pub enum Error {
    /// The request is wrong, or doesn't fit the data.
    Refused(Refusal),
    /// The database can't be read or written, or is damaged.
    Database(io::Error),
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl<E: std::error::Error> From<E> for Error {
    fn from(error: E) -> Self {
        Self::Database(io::Error::other(error.to_string()))
    }
}

impl From<Error> for Status {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(refusal) => refusal.into(),
            Error::Database(error) => {
                Status::internal(format!("kubestore: the database has failed: {error}"))
            }
        }
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(refusal) => io::Error::other(Status::from(refusal)),
            Error::Database(error) => error,
        }
    }
}

/// Returns an error unless a condition holds.
pub fn ensure(holds: bool, otherwise: Refusal) -> Result<()> {
    if holds { Ok(()) } else { Err(otherwise.into()) }
}

/// Converts an error of the replica. The replica has already logged which members it is waiting
/// for.
pub fn unavailable(error: impl Into<ApplyError>) -> Status {
    match error.into() {
        ApplyError::Unavailable(_) => Refusal::NoLeader.into(),
        ApplyError::Unknown(_) => Status::unavailable("etcdserver: request timed out"),
        ApplyError::Overloaded => Status::resource_exhausted("etcdserver: too many requests"),
        ApplyError::Ended(_) => Status::unavailable("etcdserver: server stopped"),
        other => Status::internal(format!("kubestore: {other}")),
    }
}
