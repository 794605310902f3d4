"""The needs of the role gateway beyond its unit, which clients.py runs."""
import time

from .service import Service

UNIT = "cairn-gateway.service"
REREAD_SECONDS = 1  # tools/gateway/reloaded_file.h


def refusal_of_copies(service: Service) -> str:
    """Why a running gateway is unhealthy with its new files; empty if it is healthy, or cannot be asked."""
    address = service.settings.get("metrics_listen")
    if service.unit != UNIT or not address:
        return ""
    time.sleep(REREAD_SECONDS)
    return str(service.host.call("ill_health", address))
