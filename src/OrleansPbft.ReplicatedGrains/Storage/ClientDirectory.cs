using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The names and roles that the role authority has given to clients.</summary>
internal sealed class ClientDirectory(ServiceState state)
{
    private const string ById = "~client/";
    private const string ByName = "~client-name/";
    private const int MaxRoles = 32;
    private const int MaxChars = 64;
    private const int PageSize = 32; // so that a page fits into a result

    public ClientInfo? Find(ClientId client) => state.Get<ClientInfo>($"{ById}{client}");

    /// <summary>Lists the next page of clients, by id. It is empty after the last client.</summary>
    public ClientInfo[] List(string after) =>
        [.. state.Keys(ById, after + '\0').Take(PageSize).Select(id => state.Get<ClientInfo>(ById + id)!)];

    /// <exception cref="OperationRejectedException">A name or role is malformed, or the name is in use.</exception>
    public void Set(ClientId client, string name, string[] roles)
    {
        if (roles.Length > MaxRoles || !roles.Append(name).All(IsName))
            throw new OperationRejectedException(
                $"A name or role has 1 to {MaxChars} ASCII letters, digits and the signs - _ . @ :, and a client has at most {MaxRoles} roles."
            );
        Remove(client);
        if (state.Get<string>(ByName + name) is { } other)
            throw new OperationRejectedException(
                $"The client {other} has the name {name}. Remove that client first, or choose another name."
            );
        state.Put(ByName + name, $"{client}");
        state.Put(
            $"{ById}{client}",
            new ClientInfo($"{client}", name, [.. roles.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)])
        );
    }

    public void Remove(ClientId client)
    {
        if (Find(client) is not { } known)
            return;
        state.Delete(ByName + known.Name);
        state.Delete($"{ById}{client}");
    }

    private static bool IsName(string? text) =>
        text?.Length is > 0 and <= MaxChars
        && text.All(static one => char.IsAsciiLetterOrDigit(one) || one is '-' or '_' or '.' or '@' or ':');
}
