using OrleansPbft.Weaver;

if (args is not [var optionsFile])
{
    Console.Error.WriteLine("Give the file of options that OrleansPbft.Weaver.targets writes.");
    return 2;
}

var errors = AssemblyWeaver.Run(WeaverOptions.Parse(File.ReadLines(optionsFile)));
foreach (var error in errors)
    Console.WriteLine(error);
return errors.Count == 0 ? 0 : 1;
