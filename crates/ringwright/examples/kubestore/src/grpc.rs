//! Routes gRPC calls and plain HTTP requests to their handlers by name, and refuses all other
//! calls.

use std::future::ready;

use prost::Message;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;

use crate::member::{Answer, ETCD_VERSION, Member};
use crate::validate::REQUEST_BYTES_MAX;
use crate::watch;

/// The number of responses that may wait for the client of a stream.
const RESPONSES_MAX: usize = 4;

/// The content type of JSON.
const JSON: &str = "application/json";

/// Returns the answer to a plain HTTP request.
fn page(status: u16, content_type: &str, text: String) -> http::Response<Body> {
    http::Response::builder()
        .status(status)
        .header("content-type", content_type)
        .body(Body::new(text))
        .expect("the status and the header are valid")
}

/// Answers one call.
pub async fn route(member: &Member, call: http::Request<Body>) -> http::Response<Body> {
    match call.uri().path().trim_start_matches("/etcdserverpb.") {
        "/version" => page(
            200,
            JSON,
            format!(r#"{{"etcdserver":"{ETCD_VERSION}","etcdcluster":"3.5.0"}}"#),
        ),
        "/health" => match member.node.readiness().await {
            Ok(()) => page(200, JSON, r#"{"health":"true","reason":""}"#.into()),
            Err(why) => page(
                503,
                JSON,
                serde_json::json!({"health": "false", "reason": why.to_string()}).to_string(),
            ),
        },
        "/metrics" => page(
            200,
            "text/plain; version=0.0.4",
            member.node.metrics().await,
        ),
        // A refusal in gRPC has the HTTP status 200, which a probe would take for success.
        path if call
            .headers()
            .get("content-type")
            .is_none_or(|value| !value.as_bytes().starts_with(b"application/grpc")) =>
        {
            page(
                404,
                "text/plain",
                format!("kubestore does not support {path}\n"),
            )
        }
        "Cluster/MemberList" => unary(call, |request| member.members(request)).await,
        "Maintenance/Alarm" => unary(call, |request| member.alarms(request)).await,
        "KV/Range" => unary(call, |request| member.range(request)).await,
        "KV/Put" => unary(call, |request| member.put(request)).await,
        "KV/DeleteRange" => unary(call, |request| member.delete(request)).await,
        "KV/Txn" => unary(call, |request| member.txn(request)).await,
        "KV/Compact" => unary(call, |request| member.compact(request)).await,
        "Lease/LeaseGrant" => unary(call, |request| member.grant(request)).await,
        "Lease/LeaseRevoke" => unary(call, |request| member.revoke(request)).await,
        "Lease/LeaseTimeToLive" => unary(call, |request| member.time_to_live(request)).await,
        "Lease/LeaseLeases" => unary(call, |request| member.leases(request)).await,
        "Maintenance/Status" => unary(call, |request| member.status(request)).await,
        "Lease/LeaseKeepAlive" => {
            let renew =
                async |member: Member, mut requests: Streaming<_>, responses: mpsc::Sender<_>| {
                    while let Some(request) = requests.message().await? {
                        // If the client is gone, its requests end too.
                        let _ = responses.send(Ok(member.renew(request).await?)).await;
                    }
                    Ok(())
                };
            streaming(call, |requests, responses| {
                renew(member.clone(), requests, responses)
            })
            .await
        }
        "Watch/Watch" => {
            let needs_leader = call
                .headers()
                .get("hasleader")
                .is_some_and(|value| value == "true");
            streaming(call, |requests, responses| {
                watch::Stream::serve(member.clone(), requests, responses, needs_leader)
            })
            .await
        }
        _ => Status::unimplemented(format!("kubestore does not support {}", call.uri().path()))
            .into_http(),
    }
}

fn grpc<In: Message + Default + 'static, Out: Message + 'static>() -> Grpc<ProstCodec<Out, In>> {
    // As in etcd, a message that is only a little too large is still read, so that it gets the
    // error that clients know.
    Grpc::new(ProstCodec::default()).max_decoding_message_size(REQUEST_BYTES_MAX + (512 << 10))
}

/// Answers a call that has one request and one response.
async fn unary<In, Out, F>(
    call: http::Request<Body>,
    answer: impl Fn(In) -> F,
) -> http::Response<Body>
where
    In: Message + Default + 'static,
    Out: Message + 'static,
    F: Future<Output = Answer<Out>>,
{
    let service = service_fn(|request: Request<In>| {
        let answer = answer(request.into_inner());
        async { answer.await.map(Response::new) }
    });
    grpc().unary(service, call).await
}

/// Starts a task for a call that has a stream in each direction. If the task fails, its error ends
/// the call.
async fn streaming<In, Out, F>(
    call: http::Request<Body>,
    serve: impl Fn(Streaming<In>, mpsc::Sender<Answer<Out>>) -> F + Sync,
) -> http::Response<Body>
where
    In: Message + Default + 'static,
    Out: Message + 'static,
    F: Future<Output = Answer<()>> + Send + 'static,
{
    let service = service_fn(|request: Request<Streaming<In>>| {
        let (responses, stream) = mpsc::channel(RESPONSES_MAX);
        let task = serve(request.into_inner(), responses.clone());
        tokio::spawn(async move {
            if let Err(error) = task.await {
                // The client may be gone.
                let _ = responses.send(Err(error)).await;
            }
        });
        ready(Ok::<_, Status>(Response::new(ReceiverStream::new(stream))))
    });
    grpc().streaming(service, call).await
}
