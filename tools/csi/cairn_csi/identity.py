"""The Identity service. Methods have the names of their calls."""
import logging

from . import messages as m
from .errors import Failure
from .mounts import open_filesystem


class Identity:
    def __init__(self, info: m.PluginInfo, mount: str) -> None:
        self._info = info
        self._mount = mount

    def GetPluginInfo(self, request: m.Empty) -> m.PluginInfo:
        return self._info

    def GetPluginCapabilities(self, request: m.Empty) -> m.Features:
        return m.Features([m.Feature(service=m.Number(m.PluginFeature.CONTROLLER)),
                           m.Feature(expansion=m.Number(m.Expansion.ONLINE))])

    def Probe(self, request: m.Empty) -> m.Readiness:
        """Sidecars wait for a driver that is not ready, but exit after an error."""
        try:
            with open_filesystem(self._mount):
                return m.Readiness(m.Number(1))
        except (Failure, OSError) as error:
            logging.warning("not ready: %s", error)
            return m.Readiness(m.Number(0))
