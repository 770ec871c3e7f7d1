namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers the calls that read and manage the names and roles of clients.</summary>
internal sealed class RoleFeature : CallFeature
{
    public override byte[]? TryAnswer(BuiltInCall call)
    {
        var roles = new RoleCalls(call.Transaction);
        return call.Name switch
        {
            nameof(GrainCall.ReadHistory) when call.Required<string>(0) == RoleCalls.HistorySubject =>
                HistoryJson.Encode(roles.ReadHistory(call.Required<string>(1), call.Required<HistoryQuery>(2))),
            nameof(GrainCall.WhoAmI) => ServiceJson.Encode(call.Transaction.CallerInfo),
            nameof(GrainCall.CheckSigner) => ServiceJson.Encode(roles.CheckSigner(call.Required<string>(0))),
            nameof(GrainCall.ListClients) => ServiceJson.Encode(roles.List(call.Required<string>(0))),
            nameof(GrainCall.SetRoles) when call.MayWrite => ServiceJson.Encode(
                roles.SetRoles(
                    call.Required<string>(0),
                    call.Required<string>(1),
                    call.Required<string[]>(2),
                    isRelayed: call.IsSet(3),
                    movesUser: call.IsSet(4)
                )
            ),
            nameof(GrainCall.AllowUsers) when call.MayWrite => ServiceJson.Encode(
                roles.AllowUsers(call.Required<string>(0), call.Argument<UserGrant?>(1))
            ),
            nameof(GrainCall.RemoveRoles) when call.MayWrite => ServiceJson.Encode(
                roles.RemoveRoles(call.Required<string>(0))
            ),
            _ => null,
        };
    }
}
