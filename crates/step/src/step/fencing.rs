//! Simulated fence devices. They carry out a resource manager's request by crashing the target's
//! daemon and clearing its kernel, and may reboot it later. The [`Environment`](super::Environment)
//! can make them fail, or report late.

use ringwright_node::unstable::manager::Input as Answer;
use ringwright_node::unstable::manager::resource::{
    AttemptId, ExitCode, FenceOperation, Fencing, Outcome,
};
use ringwright_node::unstable::{Request, Stack};
use ringwright_totem::NodeId;

use super::Step;
use super::environment::describe;
use super::resources::Work;
use crate::history::RecordKind;
use crate::host::Kernel;

impl Step {
    /// Returns the node with this name, according to another node.
    fn named(&self, by: NodeId, name: &str) -> Option<NodeId> {
        let nodes = self.node(by)?.config().nodes();
        let node = nodes.iter().find(|node| node.cib_name() == name);
        node.map(|node| node.id)
    }

    /// Records a fence request as unjustified if its target is healthy: it is connected, and none
    /// of its agents has failed to stop a resource.
    pub(super) fn watch_fencing(&mut self, by: NodeId, request: &Fencing) {
        let target = request.target.as_deref().unwrap_or("");
        let manager = self.node(by).and_then(Stack::manager);
        let (Some(id), Some(manager)) = (self.named(by, target), manager) else {
            return;
        };
        if request.operation.stops_target()
            && manager.is_online(id)
            && !manager.may_fence_online(id)
        {
            let fencing = format!("{}: {target} by {by}", self.now);
            self.resources
                .environment
                .unjustified_fencings
                .push(fencing);
        }
    }

    /// Carries out a fence device's request.
    pub(super) fn fence(&mut self, by: NodeId, attempt: AttemptId, request: &Fencing) {
        let environment = &mut self.resources.environment;
        let code = environment.fence(request);
        let late = environment.late_reports.get(&describe(request)).copied();
        let is_off =
            code == ExitCode::Ok && request.operation.stops_target() && !environment.inert_devices;
        let target = request.target.as_deref().unwrap_or("");
        if let Some(target) = self.named(by, target).filter(|_| is_off) {
            self.switch_off(target, request.operation == FenceOperation::Reboot);
        }
        match late {
            Some(late) => self.schedule_job(self.now + late, by, Work::FenceReport(attempt, code)),
            None => self.report_fencing(by, attempt, code),
        }
    }

    /// Passes a fence device's answer to the node that asked.
    pub(super) fn report_fencing(&mut self, by: NodeId, attempt: AttemptId, code: ExitCode) {
        let outcome = Outcome::done(code);
        self.input(by, Request::Resource(Answer::Done { attempt, outcome }));
    }

    /// Cuts a machine's power, so that it loses its daemon and all resources. With `reboots`, it
    /// starts again after the environment's reboot time.
    pub(super) fn switch_off(&mut self, id: NodeId, reboots: bool) {
        self.host(id).restarts = false;
        self.resources.executor(id).watchdog.on_reset();
        self.switch_off_qdevice(id);
        self.end(id, RecordKind::Crashed);
        self.on_kernel(id, |kernel, _| *kernel = Kernel::default());
        let reboot = self.resources.environment.reboot.filter(|_| reboots);
        if let Some(time) = reboot {
            self.schedule_job(self.now + time, id, Work::Boot);
        }
    }
}
