using OrleansPbft.ClientConsole.Keys;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// The subcommands of 'members' that show, make, approve and withdraw proposals to change the cluster's configuration.
/// </summary>
internal static class ProposalCommands
{
    public static Command CreateList(CommandContext context)
    {
        var command = new Command("proposals", "Show the open proposals, and exactly what they change.");
        var id = command.AddOptionalArgument<string>("proposal", "Only this one, such as alice-3.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (service, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            ConfigurationProposal[] open = parse.GetValue(id) is { } wanted
                ? [await MemberOptions.FindAsync(service, wanted, cancelled)]
                : [.. await service.ReadProposalsAsync(cancelled)];
            var proposals = Array.ConvertAll(open, proposal => ProposalDocument.Of(current, proposal));
            return CommandOutput.Done(
                proposals.SelectMany(MemberOptions.LinesOf).DefaultIfEmpty("No proposal is open."),
                new { current.Epoch, proposals }
            );
        });
    }

    public static Command CreateApprove(CommandContext context) =>
        WithResponse(
            context,
            new("approve", "Approve a proposal. It takes effect once a quorum has approved it."),
            ProposalResponse.Approve
        );

    public static Command CreateWithdraw(CommandContext context) =>
        WithResponse(context, new("withdraw", "Take back your own proposal."), ProposalResponse.Withdraw);

    public static Command CreatePropose(CommandContext context)
    {
        var command = new Command("propose", "Propose other options, clients or role authorities.");
        var options = FoundingOptions.AddSettings(command);
        var authority = FoundingOptions.AddRoleAuthority(command);
        var added = KeysCommand.AddClients(command, "--add-client");
        var removed = command.AddOption<string[]>(
            "--remove-client",
            "name",
            "The name of such a client. The clients that it has allowed are removed too."
        );
        var inherited = command.AddOption<string[]>(
            "--remove-inherited-key",
            "ids",
            "Keys from before a recovery or an import, whose stored work is to lose its rights. Ids with commas."
        );
        return new MemberOptions(context, command).WithProposal(
            (edit, parse) =>
            {
                var changed = FoundingOptions.Apply(edit.Current.Options, parse.GetValue(options));
                edit.Set(
                    ClusterConfiguration
                        .SettingsOf(changed)
                        .Except(ClusterConfiguration.SettingsOf(edit.Current.Options))
                );
                edit.SetAuthority(
                    FoundingOptions.Apply(
                        edit.Current.RoleAuthority,
                        parse.GetValue(authority),
                        edit.Members,
                        defaultMembers: [edit.Proposer.Name]
                    )
                );
                edit.ClientProofs.AddRange(RoleAuthorityList.ProofsIn(parse.GetValue(authority)));
                foreach (var name in parse.GetValue(removed) ?? [])
                {
                    if (!edit.Settings.Remove(Setting.Client + name))
                        throw new UsageException(
                            $"The configuration has no client {name}. To remove a client that was only allowed, use 'keys remove'."
                        );
                }

                foreach (var client in KeysCommand.ClientsOf(parse, added))
                    edit.AddClient(client);
                if (InheritanceOptions.IdsOf(parse, inherited) is [_, ..] ids)
                    edit.Settings[Setting.RemovedInheritedKeys] = string.Join(',', ids);
            }
        );
    }

    private static Command WithResponse(CommandContext context, Command command, ProposalResponse response)
    {
        var id = command.AddArgument<string>("proposal", "Its id, such as alice-3.");
        var member = new MemberOptions(context, command);
        return context.WithAction(command, (parse, cancelled) =>
            member.RespondAsync(parse, parse.GetRequiredValue(id), response, cancelled)
        );
    }
}
