namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains quarantine: ends the quarantine of a method at the operator's own silo.</summary>
internal static class QuarantineCommand
{
    public static Command Create(CommandContext context) =>
        new("quarantine", "End a quarantine that 'status' shows, as the operator of a silo.") { CreateEnd(context) };

    private static Command CreateEnd(CommandContext context)
    {
        var command = new Command("end", "Let your silo run a method again, and forget its hangs and crashes.");
        var name = command.AddArgument<string>("method", "The class and the method, such as Account.Deposit.");
        var member = new MemberOptions(context, command, signs: false);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var method = parse.GetRequiredValue(name);
            await QuarantineDocument.EndAsync(member.SiloOf(parse), method, cancelled);
            return CommandOutput.Done(
                [$"This silo runs {method} again. Each other silo has its own quarantine."],
                new { ended = method }
            );
        });
    }
}
