namespace OrleansPbft.Circles;

/// <summary>What a charter is to private grains: the settings that a cluster's configuration gives to public ones.</summary>
internal sealed class CircleSettings(Charter charter)
{
    /// <summary>A circle can stand still over a weekend, and its callers must be able to repeat their calls afterwards.</summary>
    private const int CallIdRetentionSeconds = 7 * 86_400;

    public ProtocolOptions Options { get; } =
        new()
        {
            Cluster = new(4),
            FormatVersion = charter.FormatVersion,
            CallIdRetentionSeconds = CallIdRetentionSeconds,
        };

    /// <summary>Each participant is a domain, and each party is the authority of its own.</summary>
    public RoleAuthorityList Authority { get; } =
        RoleAuthorityList.Parse(
            string.Join(
                ';',
                from one in charter.Participants
                select new Domain(one.Name)
                {
                    Keys = one.IsGuest ? [] : [CircleClient.IdOf(one.Name)],
                    Roles = [.. one.Roles],
                }
            )
        );

    /// <summary>Histories and signed calls name the circle in place of a cluster, so they outlast a recovery.</summary>
    public ClusterId Cluster => ClusterId.TryParse(charter.Circle, out var id) ? id : default;

    public GrainSettings ForReads =>
        new($"{Cluster}", Authority, null, MemberKeys.None, MayHaveHidden: true, 0, charter.Removals);

    /// <summary>Gives each participant its name and roles. Former participants keep their names, but their domains have no roles.</summary>
    public void Enrol(ServiceState state)
    {
        var clients = new ClientDirectory(state, Authority);
        foreach (var one in charter.Participants)
        {
            var (id, name) = (CircleClient.IdOf(one.Name), $"{(one.IsGuest ? "guest" : "host")}@{one.Name}");
            if (clients.FindHolder(name) is { } other && other != id)
                clients.Remove(other);
            if (clients.FindStored(id)?.Name != name)
                clients.Remove(id);
            clients.Set(id, new(id, name, one.Roles) { Domain = one.Name, Users = new(one.Name, one.Roles) });
        }
    }
}
