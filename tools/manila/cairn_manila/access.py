"""Access rules, and their form in Ganesha's configuration."""
import ipaddress

Rules = list[list[str]]  # pairs of a network and a level, like ["192.0.2.0/24", "rw"]


def clients_of(text: str) -> str:
    """A value of Ganesha's setting Clients. Errors: ValueError, with advice."""
    network = ipaddress.ip_network(text)
    if "%" in text:
        raise ValueError(f"{text} has a zone; leave it out")
    if network.prefixlen == 0:  # Ganesha reads no /0, and its * means IPv4 and IPv6
        return ", ".join(clients_of(str(half)) for half in network.subnets())
    if network.prefixlen == network.max_prefixlen:
        if network.network_address.is_unspecified:  # Ganesha takes 0.0.0.0 for all clients
            raise ValueError(f"no client has the address {text}; to admit all clients, write {network.network_address}/0")
        return str(network.network_address)
    if network.prefixlen > 99:
        raise ValueError(f"NFS-Ganesha cannot read the prefix length of {text}; give at most /99, or single addresses")
    return f"{network[1] if network.network_address.is_unspecified else network[0]}/{network.prefixlen}"


def client_blocks(rules: Rules) -> str:
    """Ganesha takes the first block that matches. So smaller networks come first, and then ro. Errors: ValueError."""
    text = ""
    for network, level in sorted(rules, key=lambda rule: (-ipaddress.ip_network(rule[0]).prefixlen, rule[1])):
        if level not in ("ro", "rw"):
            raise ValueError(f"the access level is {level!r}; give ro or rw")
        text += f"  CLIENT {{ Clients = {clients_of(network)}; Protocols = 4; Access_Type = {level.upper()}; }}\n"
    return text
