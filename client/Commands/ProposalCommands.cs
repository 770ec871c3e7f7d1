using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>proposals: shows, makes, approves and withdraws proposals to change the configuration.</summary>
internal static class ProposalCommands
{
    public static Command Create(CommandContext context)
    {
        var member = new MemberOptions(context);
        var id = new Argument<string>("proposal") { Description = "Its id, such as alice-3." };
        var show = new Command("show", "Show exactly what a proposal changes.") { id };
        context.SetAction(show, async (parse, cancelled) =>
        {
            var (service, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            return Describe(current, [await MemberOptions.FindAsync(service, parse.GetRequiredValue(id), cancelled)]);
        });
        var command = new Command("proposals", "Show the open proposals to change the cluster, and decide on them.")
        {
            show,
            CreateProposal(context, member),
            Responding(
                new("approve", "Approve a proposal. It takes effect once a quorum has.") { id },
                ProposalResponse.Approve
            ),
            Responding(new("withdraw", "Take back your own proposal.") { id }, ProposalResponse.Withdraw),
        };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var (service, current) = await MemberOptions.ConnectAsync(context, parse, cancelled);
            return Describe(current, await service.ReadProposalsAsync(cancelled));
        });
        return command;

        Command Responding(Command command, ProposalResponse response)
        {
            member.AddTo(command);
            context.SetAction(command, (parse, cancelled) =>
                member.RespondAsync(parse, parse.GetRequiredValue(id), response, cancelled)
            );
            return command;
        }
    }

    private static Command CreateProposal(CommandContext context, MemberOptions member)
    {
        var options = FoundingOptions.SettingsOption();
        var authentication = new Option<AuthenticationMode?>("--authentication")
        {
            Description = "How replicas authenticate votes and replies.",
        };
        var authority = FoundingOptions.RoleAuthorityOption();
        var added = KeysCommand.ClientsOption(
            "--add-client",
            "A client that may always use the cluster and allow others, or the new key of one"
        );
        var removed = new Option<string[]>("--remove-client")
        {
            Description = "The name of such a client. Those that it has allowed go with it.",
            HelpName = "name",
        };
        var command = new Command("create", "Propose other options, clients or a new role authority.")
        {
            options,
            authentication,
            authority,
            added,
            removed,
        };
        member.AddTo(command);
        context.SetAction(command, (parse, cancelled) => member.ProposeAsync(
                parse,
                draft =>
                {
                    var changed = FoundingOptions.Apply(draft.Current.Options, parse.GetValue(options));
                    draft.Set(
                        ClusterConfiguration.SettingsOf(
                            changed with
                            {
                                Authentication = parse.GetValue(authentication) ?? changed.Authentication,
                            }
                        )
                    );
                    draft.Set(FoundingOptions.RoleAuthorityOf(parse.GetValue(authority)));
                    foreach (
                        var name in (parse.GetValue(removed) ?? []).Where(name =>
                            !draft.Settings.Remove(Setting.Client + name)
                        )
                    )
                        throw new UsageException(
                            $"The configuration has no client {name}. 'keys remove' takes off one that was only allowed."
                        );
                    draft.Set(
                        KeysCommand
                            .ClientsOf(parse, added)
                            .Select(static one => KeyValuePair.Create(Setting.Client + one.Name, one.Key.ToString()))
                    );
                },
                cancelled
            ));
        return command;
    }

    private static CommandOutput Describe(ClusterConfiguration current, IEnumerable<Proposal> proposals)
    {
        ProposalDocument[] documents = [.. proposals.Select(one => ProposalDocument.Of(current, one))];
        return CommandOutput.Done(
            documents.SelectMany(MemberOptions.LinesOf).DefaultIfEmpty("No proposal is open."),
            new()
            {
                ["epoch"] = current.Epoch,
                ["proposals"] = JsonSerializer.SerializeToNode(documents, MembersJson.Default.ProposalDocumentArray),
            }
        );
    }
}
