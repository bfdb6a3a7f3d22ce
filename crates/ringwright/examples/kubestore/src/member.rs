//! Answers the calls that have one request and one response. Writes become commands of the replica,
//! and reads take a view of its store.

use etcd_client::proto::{
    PbAlarmMember, PbAlarmRequest, PbAlarmResponse, PbCompactionRequest, PbCompactionResponse,
    PbDeleteRequest, PbDeleteResponse, PbLeaseGrantRequest, PbLeaseGrantResponse,
    PbLeaseKeepAliveRequest, PbLeaseKeepAliveResponse, PbLeaseLeasesRequest, PbLeaseLeasesResponse,
    PbLeaseRevokeRequest, PbLeaseRevokeResponse, PbLeaseTimeToLiveRequest,
    PbLeaseTimeToLiveResponse, PbMember, PbMemberListRequest, PbMemberListResponse, PbPutRequest,
    PbPutResponse, PbRangeRequest, PbRangeResponse, PbResponseHeader, PbResponseOp,
    PbStatusRequest, PbStatusResponse, PbTxnOpRequest as Operation, PbTxnOpResponse as Response,
    PbTxnRequest, PbTxnRequestOp, PbTxnResponse,
};
use etcd_client::{AlarmAction, AlarmType};
use prost::Message;
use ringwright::NodeId;
use ringwright::replication::{NotReady, Replica, ReplicatedNode, WithStorage};
use tonic::Status;

use crate::error::unavailable;
use crate::store::{Command, Store};
use crate::validate;

/// The version of etcd whose behaviour this program has. Kubernetes only relies on progress
/// requests from 3.5.13 on.
pub const ETCD_VERSION: &str = "3.5.16";

/// The result of a call.
pub type Answer<T> = Result<T, Status>;

/// This process's member of the cluster.
#[derive(Clone)]
pub struct Member {
    /// The member's node.
    pub node: ReplicatedNode,
    /// Its replica of the store.
    pub replica: Replica<WithStorage<Store>>,
}

impl Member {
    /// Returns the header of this member's response at a revision.
    pub fn header(&self, revision: i64) -> Option<PbResponseHeader> {
        Some(PbResponseHeader {
            member_id: self.node.me().0.into(),
            revision,
            ..Default::default()
        })
    }

    /// Commits a command. Returns the header for its response, and the response.
    async fn apply<T: Message + Default>(
        &self,
        command: Command,
    ) -> Answer<(Option<PbResponseHeader>, T)> {
        let reply = self.replica.apply(command).await.map_err(unavailable)?;
        let response =
            T::decode(&reply.response?[..]).map_err(|error| Status::internal(error.to_string()))?;
        Ok((self.header(reply.revision), response))
    }

    async fn write(
        &self,
        operation: Operation,
    ) -> Answer<(Option<PbResponseHeader>, Option<Response>)> {
        validate::write(&operation)?;
        let bytes = PbTxnRequestOp {
            request: Some(operation),
        }
        .encode_to_vec();
        let (header, PbResponseOp { response }) = self.apply(Command::Write(bytes.into())).await?;
        Ok((header, response))
    }

    pub async fn range(&self, request: PbRangeRequest) -> Answer<PbRangeResponse> {
        validate::range(&request)?;
        // A member that has no revision yet may have lost its disk, and must not pass for an empty
        // store.
        let view = if request.serializable
            && self
                .replica
                .read_local(|store| store.revision() > 1)
                .await
                .map_err(unavailable)?
        {
            self.replica.read_local(|store| store.view()).await
        } else {
            self.replica.read(|store| store.view()).await
        };
        let view = view.map_err(unavailable)??;
        let header = self.header(view.revision);
        let response = if request.range_end.is_empty() {
            view.range(&request)?
        } else {
            // A range may cover the whole database, so it must not hold up the tasks of this
            // thread.
            let reading = tokio::task::spawn_blocking(move || view.range(&request));
            reading
                .await
                .map_err(|error| Status::internal(error.to_string()))??
        };
        Ok(PbRangeResponse { header, ..response })
    }

    pub async fn put(&self, request: PbPutRequest) -> Answer<PbPutResponse> {
        match self.write(Operation::RequestPut(request)).await? {
            (header, Some(Response::ResponsePut(response))) => {
                Ok(PbPutResponse { header, ..response })
            }
            _ => unreachable!("a put has another response"),
        }
    }

    pub async fn delete(&self, request: PbDeleteRequest) -> Answer<PbDeleteResponse> {
        match self.write(Operation::RequestDeleteRange(request)).await? {
            (header, Some(Response::ResponseDeleteRange(response))) => {
                Ok(PbDeleteResponse { header, ..response })
            }
            _ => unreachable!("a deletion has another response"),
        }
    }

    pub async fn txn(&self, request: PbTxnRequest) -> Answer<PbTxnResponse> {
        match self.write(Operation::RequestTxn(request)).await? {
            (header, Some(Response::ResponseTxn(response))) => {
                Ok(PbTxnResponse { header, ..response })
            }
            _ => unreachable!("a transaction has another response"),
        }
    }

    pub async fn compact(&self, request: PbCompactionRequest) -> Answer<PbCompactionResponse> {
        let (header, ()) = self.apply(Command::Compact(request.revision)).await?;
        Ok(PbCompactionResponse { header })
    }

    pub async fn grant(&self, request: PbLeaseGrantRequest) -> Answer<PbLeaseGrantResponse> {
        let (header, response) = self.apply(Command::Grant(request.id, request.ttl)).await?;
        Ok(PbLeaseGrantResponse { header, ..response })
    }

    pub async fn renew(
        &self,
        request: PbLeaseKeepAliveRequest,
    ) -> Answer<PbLeaseKeepAliveResponse> {
        let (header, response) = self.apply(Command::Renew(request.id)).await?;
        Ok(PbLeaseKeepAliveResponse { header, ..response })
    }

    pub async fn revoke(&self, request: PbLeaseRevokeRequest) -> Answer<PbLeaseRevokeResponse> {
        let (header, ()) = self.apply(Command::Revoke(request.id)).await?;
        Ok(PbLeaseRevokeResponse { header })
    }

    pub async fn time_to_live(
        &self,
        request: PbLeaseTimeToLiveRequest,
    ) -> Answer<PbLeaseTimeToLiveResponse> {
        let (header, response) = self
            .apply(Command::TimeToLive(request.id, request.keys))
            .await?;
        Ok(PbLeaseTimeToLiveResponse { header, ..response })
    }

    pub async fn leases(&self, _: PbLeaseLeasesRequest) -> Answer<PbLeaseLeasesResponse> {
        let (header, PbLeaseLeasesResponse { leases, .. }) =
            self.apply(Command::ListLeases).await?;
        Ok(PbLeaseLeasesResponse { header, leases })
    }

    /// Lists the peers. Only the members that are present have a URL for clients.
    pub async fn members(&self, _: PbMemberListRequest) -> Answer<PbMemberListResponse> {
        let all = self.node.watch_peers().borrow().clone();
        let member = |(id, address): (&NodeId, &String)| PbMember {
            id: id.0.into(),
            name: id.to_string(),
            peer_ur_ls: vec![format!("udp://{address}")],
            client_ur_ls: all
                .present
                .get(id)
                .iter()
                .filter(|url| !url.is_empty())
                .map(|url| String::from_utf8_lossy(url).into())
                .collect(),
            is_learner: !all.voters.contains(id),
        };
        Ok(PbMemberListResponse {
            header: self.header(0),
            members: all.addresses.iter().map(member).collect(),
        })
    }

    /// Lists this member's alarms. They follow its condition, so they can't be raised or disarmed.
    pub async fn alarms(&self, request: PbAlarmRequest) -> Answer<PbAlarmResponse> {
        if request.action() != AlarmAction::Get {
            return Err(Status::unimplemented(
                "kubestore only lists alarms: each alarm ends with its cause",
            ));
        }
        let status = self.replica.status().await.map_err(unavailable)?;
        let kinds = [
            (AlarmType::Nospace, status.not_ready == Some(NotReady::Disk)),
            (AlarmType::Corrupt, status.is_in_doubt),
        ];
        let raised = kinds.into_iter().filter(|(kind, is_raised)| {
            *is_raised && [AlarmType::None, *kind].contains(&request.alarm())
        });
        Ok(PbAlarmResponse {
            header: self.header(0),
            alarms: raised
                .map(|(kind, _)| PbAlarmMember {
                    member_id: self.node.me().0.into(),
                    alarm: kind.into(),
                })
                .collect(),
        })
    }

    /// Describes this member. The replica's sequencer is what etcd calls the leader.
    pub async fn status(&self, _: PbStatusRequest) -> Answer<PbStatusResponse> {
        let status = self.replica.status().await.map_err(unavailable)?;
        let (revision, size) = self
            .replica
            .read_local(|store| (store.revision(), store.size()))
            .await
            .map_err(unavailable)?;
        Ok(PbStatusResponse {
            header: self.header(revision),
            version: ETCD_VERSION.into(),
            db_size: size.cast_signed(),
            db_size_in_use: size.cast_signed(),
            leader: status.sequencer.map_or(0, |node| node.0.into()),
            raft_index: status.committed,
            raft_applied_index: status.applied,
            errors: status
                .sequencer
                .is_none()
                .then(|| "etcdserver: no leader".into())
                .into_iter()
                .collect(),
            is_learner: !status.has_vote,
            ..Default::default()
        })
    }
}
