using OrleansPbft.ClientConsole.Backups;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains openapi: lets a build describe its grains, for those who generate clients.</summary>
internal static class OpenApiCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("openapi", "Write an OpenAPI document of only your grains. No silo needs to run.");
        var build = SiloProgram.AddArgument(command, "your silo", ArgumentArity.OneOrMore);
        var output = command.AddOption("--out", "file", "The file to write or replace.", new FileInfo("openapi.json"));
        return context.WithAction(command, async (parse, cancelled) =>
        {
            using var silo = new SiloProgram();
            var task = new OfflineTask(new(Backup: null, [], [], Until: null), IsRecovery: false)
            {
                DescribesGrains = true,
            };
            var document = (await silo.RunAsync(parse.GetRequiredValue(build), task, context.Io, cancelled)).OpenApi
                ?? throw new OfflineTaskException(
                    "This program has no replicated grains. Give the command of your own silo."
                );
            var file = parse.GetRequiredValue(output);
            FileSync.ReplacePublic(file.FullName, stream => stream.Write(Encoding.UTF8.GetBytes(document)));
            return CommandOutput.Done([$"wrote {file}"], new { file = file.FullName });
        });
    }
}
