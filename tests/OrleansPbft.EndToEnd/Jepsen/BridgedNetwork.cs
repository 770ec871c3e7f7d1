namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>A network namespace for each member, on one bridge. The clients stay outside, and reach all members.</summary>
/// <remarks>The bridge has a namespace of its own, so the machine's firewall and ours do not see each other.</remarks>
internal sealed class BridgedNetwork : IAsyncDisposable
{
    private const int Hosts = 253; // the next address is the clients'
    private const string ListeningPorts = "1-32767"; // a new namespace connects from the ports above these

    private readonly string _name = $"pbft{Environment.ProcessId}";
    private readonly string _subnet = $"198.18.{Environment.ProcessId % 256}"; // reserved for tests by RFC 2544
    private readonly Stack<string> _namespaces = [];

    public string AddressOf(int member) => $"{_subnet}.{(member % Hosts) + 1}";

    /// <summary>The command prefix that runs a program in a member's network namespace.</summary>
    /// <remarks><c>ip netns exec</c> would also copy all mounts, and so keep the other members' disks in use.</remarks>
    public string[] Enter(int member) => ["nsenter", $"--net=/run/netns/{_name}-{member}"];

    public async Task CreateAsync()
    {
        await AddNamespaceAsync(_name);
        await Shell.RunAsync(
            $$"""
            ip -n {{_name}} link add hub up type bridge
            ip link add {{_name}} up type veth peer name clients netns {{_name}}
            ip -n {{_name}} link set clients up master hub
            ip address add {{_subnet}}.{{Hosts + 1}}/24 dev {{_name}}
            """
        );
        await FilterAsync(
            "add table bridge nemesis; add chain bridge nemesis cuts { type filter hook forward priority 0; }"
        );
    }

    public async Task AddAsync(int member)
    {
        var own = $"{_name}-{member}";
        await AddNamespaceAsync(own);
        await Shell.RunAsync(
            $"""
            ip -n {own} link set lo up
            ip -n {own} link add eth0 up type veth peer name member{member} netns {_name}
            ip -n {_name} link set member{member} up master hub
            ip -n {own} address add {AddressOf(member)}/24 dev eth0
            """
        );
    }

    /// <summary>Unplugs a member for ever, so that a later one can have its address.</summary>
    public Task UnplugAsync(int member) => Shell.RunAsync($"ip -n {_name} link delete member{member}");

    /// <summary>Silently drops all packets of these links. A link is the connections that one member opens to another.</summary>
    public Task CutAsync(IEnumerable<Link> links) =>
        FilterAsync(
            string.Concat(
                from link in links
                let client = AddressOf(link.From)
                let server = AddressOf(link.To)
                select $"add rule bridge nemesis cuts ip saddr {client} ip daddr {server} tcp dport {ListeningPorts} drop;"
                    + $"add rule bridge nemesis cuts ip saddr {server} ip daddr {client} tcp sport {ListeningPorts} drop;"
            )
        );

    public Task HealAsync() => FilterAsync("flush chain bridge nemesis cuts");

    /// <summary>
    /// Deletes the namespaces, which also removes their devices and the clients' end of the bridge link.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        while (_namespaces.TryPop(out var name))
            await Shell.RunAsync($"ip netns delete {name}");
    }

    private async Task AddNamespaceAsync(string name)
    {
        await Shell.RunAsync($"ip netns add {name}");
        _namespaces.Push(name);
    }

    private Task FilterAsync(string commands) =>
        Shell.RunAsync($"nsenter --net=/run/netns/{_name} nft \"$1\"", commands);
}
