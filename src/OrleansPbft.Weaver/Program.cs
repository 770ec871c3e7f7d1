using OrleansPbft.Weaver;

if (args is not [var optionsFile])
{
    Console.Error.WriteLine("Pass the options file that OrleansPbft.Weaver.targets writes.");
    return 2;
}

var diagnostics = AssemblyWeaver.Run(WeaverOptions.Parse(File.ReadLines(optionsFile)));
foreach (var diagnostic in diagnostics)
    Console.WriteLine(diagnostic);
return diagnostics.Any(static diagnostic => diagnostic.IsError) ? 1 : 0;
