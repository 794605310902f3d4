"""The class that manila-share loads. It has no privileges and never touches the mount: each operation runs the helper."""
import ipaddress
import json
import shlex
from typing import Any

from manila import exception
from manila.share import driver, utils
from oslo_concurrency import processutils
from oslo_config import cfg
from oslo_log import log
from oslo_utils import timeutils

from .access import clients_of

LOG = log.getLogger(__name__)
OPTIONS = [
    cfg.StrOpt("cairn_helper", default="sudo -n /usr/bin/cairn-manila call",
               help="The command that works on the mount as root, with its options; see cairn-manila(7)."),
    cfg.ListOpt("cairn_nfs_addresses", default=[],
                help="The addresses or names under which clients reach the NFS servers. The first one is preferred."),
    cfg.ListOpt("cairn_pools", default=[], help="The Cairn pools for shares. The default is the pool of the driver's directory."),
]
_GIB = 1 << 30
Model = Any  # a row of Manila's database, or a dictionary with its fields


def _version(address: str) -> int:
    """0 for a name."""
    try:
        return ipaddress.ip_address(address).version
    except ValueError:
        return 0


def _pool(share: Model) -> str:
    if share["share_proto"].upper() != "NFS":
        raise exception.InvalidShare(reason=f"Cairn does not serve {share['share_proto']} shares; choose NFS")
    return utils.extract_host(share["host"], level="pool") or ""


class CairnDriver(driver.ShareDriver):  # type: ignore[misc]
    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(False, *args, config_opts=[OPTIONS], **kwargs)
        self.ipv6_implemented = True

    def check_for_setup_error(self) -> None:
        if not self.configuration.cairn_nfs_addresses:
            raise exception.BadConfigurationException(reason="cairn_nfs_addresses is empty; list the NFS servers there")
        self._call("capacity", pools=self.configuration.cairn_pools)

    def get_configured_ip_versions(self) -> list[int]:
        return sorted({_version(address) or 4 for address in self.configuration.cairn_nfs_addresses})

    def _update_share_stats(self, data: Any = None) -> None:
        settings = self.configuration
        reserved = settings.reserved_share_percentage
        pools = [{"pool_name": name, "cairn_pool": name,
                  "total_capacity_gb": round(total / _GIB, 2), "free_capacity_gb": round(free / _GIB, 2),
                  "thin_provisioning": True, "max_over_subscription_ratio": settings.max_over_subscription_ratio,
                  "reserved_percentage": reserved,
                  "reserved_snapshot_percentage": settings.reserved_share_from_snapshot_percentage or reserved,
                  "reserved_share_extend_percentage": settings.reserved_share_extend_percentage or reserved}
                 for name, (total, free) in self._call("capacity", pools=settings.cairn_pools).items()]
        super()._update_share_stats({
            "share_backend_name": settings.safe_get("share_backend_name") or "Cairn", "vendor_name": "Cairn",
            "storage_protocol": "NFS", "pools": pools, "revert_to_snapshot_support": True})

    def create_share(self, context: Any, share: Model, share_server: Any = None) -> list[Model]:
        self._call("create", share=share["id"], gib=share["size"], pool=_pool(share))
        return self._locations(share)

    def create_share_from_snapshot(self, context: Any, share: Model, snapshot: Model, share_server: Any = None,
                                   parent_share: Any = None) -> list[Model]:
        self._call("create", share=share["id"], gib=share["size"], pool=_pool(share), snapshot=snapshot["id"])
        return self._locations(share)

    def delete_share(self, context: Any, share: Model, share_server: Any = None) -> None:
        self._call("delete", share=share["id"])

    def extend_share(self, share: Model, new_size: int, share_server: Any = None) -> None:
        self._call("resize", share=share["id"], gib=new_size, shrink=False)

    def shrink_share(self, share: Model, new_size: int, share_server: Any = None) -> None:
        reply = self._run("resize", share=share["id"], gib=new_size, shrink=True)
        if reply.get("code") == "OUT_OF_RANGE":
            LOG.warning("%s", reply["error"])
            raise exception.ShareShrinkingPossibleDataLoss(share_id=share["share_id"])
        self._result(reply)

    def update_access(self, context: Any, share: Model, access_rules: list[Model], add_rules: Any = None,
                      delete_rules: Any = None, update_rules: Any = None, share_server: Any = None) -> dict[str, Model]:
        """`access_rules` is the whole list, so the others are not needed."""
        rules, refused = [], {}
        for rule in access_rules:
            try:
                if rule["access_type"] != "ip":
                    raise ValueError(f"its type is {rule['access_type']}; use the type ip")
                clients_of(rule["access_to"])
                rules.append([str(ipaddress.ip_network(rule["access_to"])), rule["access_level"]])
            except ValueError as error:
                LOG.error("The access rule %s of the share %s is refused: %s", rule["access_id"], share["share_id"], error)
                refused[rule["access_id"]] = {"state": "error"}
        self._call("set_access", share=share["id"], rules=rules)
        return refused

    def create_snapshot(self, context: Any, snapshot: Model, share_server: Any = None) -> None:
        self._call("snapshot", share=snapshot["share_instance_id"], snapshot=snapshot["id"])

    def delete_snapshot(self, context: Any, snapshot: Model, share_server: Any = None) -> None:
        self._call("delete_snapshot", snapshot=snapshot["id"])

    def revert_to_snapshot(self, context: Any, snapshot: Model, share_access_rules: Any, snapshot_access_rules: Any,
                           share_server: Any = None) -> None:
        self._call("revert", share=snapshot["share_instance_id"], snapshot=snapshot["id"])

    def manage_existing(self, share: Model, driver_options: Any) -> Model:
        name = share["export_locations"][0]["path"].rpartition(":/")[2]
        reply = self._run("manage", share=share["id"], name=name, pool=_pool(share))
        if "error" in reply:
            raise exception.ManageInvalidShare(reason=reply["error"])
        return {"size": reply["result"], "export_locations": self._locations(share)}

    def unmanage(self, share: Model) -> None:
        try:
            self._call("unmanage", share=share["id"])
        except exception.ShareBackendException as error:  # Manila would leave the share in the state "unmanaging"
            raise exception.UnmanageInvalidShare(reason=str(error)) from error

    def unmanage_snapshot(self, snapshot: Model) -> None:
        if self._call("has_snapshot", snapshot=snapshot["id"]):
            raise exception.UnmanageInvalidShareSnapshot(reason=f"the snapshot {snapshot['snapshot_id']} could not be managed "
                                                         "again; reset its state, and keep or delete it")

    def ensure_shares(self, context: Any, shares: list[Model]) -> dict[str, Model]:
        """The exports are stored in Cairn, so none needs to be made again."""
        updates = {share["id"]: {"export_locations": self._locations(share)} for share in shares}
        for missing in self._call("missing", shares=list(updates)):
            LOG.error("The share instance %s is missing or damaged. Check the directory of cairn_helper, and then reset "
                      "the share's state.", missing)
            updates[missing] = dict[str, Any](status="error")
        return updates

    def update_share_usage_size(self, context: Any, shares: list[Model]) -> list[Model]:
        return [{"id": share, "used_size": used / _GIB, "gathered_at": timeutils.utcnow()}
                for share, used in self._call("usage", shares=[share["id"] for share in shares]).items()]

    def _locations(self, share: Model) -> list[Model]:
        return [{"path": f"[{address}]:/{share['id']}" if _version(address) == 6 else f"{address}:/{share['id']}",
                 "is_admin_only": False, "metadata": {"preferred": number == 0}}
                for number, address in enumerate(self.configuration.cairn_nfs_addresses)]

    def _call(self, operation: str, **arguments: object) -> Any:
        return self._result(self._run(operation, **arguments))

    @staticmethod
    def _result(reply: Any) -> Any:
        if "error" in reply:
            raise exception.ShareBackendException(msg=reply["error"])
        return reply["result"]

    def _run(self, operation: str, **arguments: object) -> Any:
        helper = self.configuration.cairn_helper
        request = json.dumps({"operation": operation, **arguments})
        try:
            output, remarks = processutils.execute(*shlex.split(helper), process_input=request)
        except (processutils.ProcessExecutionError, OSError) as error:
            cause = getattr(error, "stderr", "").strip() or str(error)
            raise exception.ShareBackendException(msg=f"`{helper}` failed: {cause}; check cairn_helper, and that sudoers "
                                                  "allows exactly this command") from error
        if remarks.strip():
            LOG.warning("%s", remarks.strip())
        return json.loads(output)
